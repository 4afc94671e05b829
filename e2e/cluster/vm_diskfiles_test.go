package cluster_test

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const (
	sector = 512
	mib    = 1 << 20
)

// cephLabels are the first of bdev_label_positions in Ceph's src/os/bluestore/BlueStore.cc. The others are at 10, 100 and 1000 GiB.
var cephLabels = []int64{0, 1 << 30}

// cephLabel is the text with which bluestore_bdev_label_t::encode of src/os/bluestore/bluestore_types.cc begins a label.
const cephLabel = "bluestore block device\n3f1c9a52-7d04-4b6e-9c11-5a8e2b7d6f30\n"

// partitionStarts are those of three partitions of 8 MiB, out of reach of a fast wipe of their disk.
var partitionStarts = []int64{2 * mib, 10 * mib, 18 * mib}

const partitionSectors = 8 * mib / sector

func (s *vmSite) writeAt(d taloslab.VMDisk, data []byte, offsets ...int64) {
	s.Helper()
	file, err := os.OpenFile(d.File(), os.O_WRONLY, 0)
	for _, offset := range offsets {
		_, failed := file.WriteAt(data, offset)
		err = errors.Join(err, failed)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		s.Fatal(err)
	}
}

// writeRandom fills a disk, and returns its content.
func (s *vmSite) writeRandom(d taloslab.VMDisk) []byte {
	content := make([]byte, d.Size)
	_, _ = rand.Read(content) // never fails
	s.writeAt(d, content, 0)
	return content
}

// swapHeader is union swap_header of Linux' include/linux/swap.h, for a partition.
func swapHeader() []byte {
	page := make([]byte, 4096)
	binary.LittleEndian.PutUint32(page[1024:], 1)
	binary.LittleEndian.PutUint32(page[1028:], partitionSectors/8-1)
	copy(page[4086:], "SWAPSPACE2")
	return page
}

// writeMBR writes a partition table of the UEFI specification, 5.2. Each entry is a type, a first sector and a length.
func (s *vmSite) writeMBR(d taloslab.VMDisk, entries ...[3]int64) {
	table := make([]byte, sector)
	for i, e := range entries {
		entry := table[446+16*i:]
		entry[4] = byte(e[0])
		binary.LittleEndian.PutUint32(entry[8:], uint32(e[1]))
		binary.LittleEndian.PutUint32(entry[12:], uint32(e[2]))
	}
	copy(table[510:], "\x55\xaa")
	s.writeAt(d, table, 0)
}

// writeSwapInMBR writes partitions that the kernel knows, and Talos' probe of the disk does not.
func (s *vmSite) writeSwapInMBR(d taloslab.VMDisk) {
	entries := make([][3]int64, len(partitionStarts))
	for i, start := range partitionStarts {
		entries[i] = [3]int64{0x82, start / sector, partitionSectors}
	}
	s.writeMBR(d, entries...)
	s.writeAt(d, swapHeader(), partitionStarts...)
}

// writeSwapInGPT writes both tables of the UEFI specification, 5.3.
func (s *vmSite) writeSwapInGPT(d taloslab.VMDisk) {
	const count, size, tableSectors = 128, 128, 32
	le, last := binary.LittleEndian, d.Size/sector-1
	table := make([]byte, count*size)
	for i, start := range partitionStarts {
		entry := table[i*size:]
		_, _ = rand.Read(entry[:32]) // its type and its UUID
		le.PutUint64(entry[32:], uint64(start/sector))
		le.PutUint64(entry[40:], uint64(start/sector+partitionSectors-1))
	}
	for _, at := range []struct{ header, other, table int64 }{{1, last, 2}, {last, 1, last - tableSectors}} {
		header := append([]byte("EFI PART\x00\x00\x01\x00\x5c"), make([]byte, 11)...)
		for _, lba := range []int64{at.header, at.other, 2 + tableSectors, last - tableSectors - 1} {
			header = le.AppendUint64(header, uint64(lba))
		}
		header = le.AppendUint64(append(header, "UUID of the disk"...), uint64(at.table))
		header = le.AppendUint32(le.AppendUint32(le.AppendUint32(header, count), size), crc32.ChecksumIEEE(table))
		le.PutUint32(header[16:], crc32.ChecksumIEEE(header))
		s.writeAt(d, header, at.header*sector)
		s.writeAt(d, table, at.table*sector)
	}
	s.writeMBR(d, [3]int64{0xee, 1, last})
	s.writeAt(d, swapHeader(), partitionStarts...)
}

// firstData returns the offset of the first MiB of a disk that is not all zeroes, or -1.
func (s *vmSite) firstData(d taloslab.VMDisk) int64 {
	s.Helper()
	file, err := os.Open(d.File())
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	block, zeroes := make([]byte, mib), make([]byte, mib)
	for offset := int64(0); offset < d.Size; offset += mib {
		if _, err := io.ReadFull(file, block); err != nil {
			s.Fatal(err)
		}
		if !bytes.Equal(block, zeroes) {
			return offset
		}
	}
	return -1
}
