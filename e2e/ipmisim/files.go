package ipmisim

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// script passes each order of the simulator on to serve.
const script = `#!/bin/sh
echo "$*" >orders
read -r answer <answers
[ "$answer" != refused ] && echo "$answer"
`

// writeFiles writes the settings (ipmi_lan(5)), the commands that make a Supermicro's controller
// (ipmi_sim_cmd(5)), and the script.
func (b *BMC) writeFiles() error {
	c := b.config
	host, port, err := net.SplitHostPort(c.Address)
	if err != nil {
		return err
	}
	guid, err := hex.DecodeString(cmp.Or(strings.ReplaceAll(c.UUID, "-", ""), strings.Repeat("0", 32)))
	if err != nil || len(guid) != 16 {
		return fmt.Errorf("%q is no UUID", c.UUID)
	}
	for _, field := range [][]byte{guid[:4], guid[4:6], guid[6:8]} {
		slices.Reverse(field)
	}
	settings := fmt.Sprintf(`name "board"
set_working_mc 0x20
startlan 1
 addr %s %s
 priv_limit admin
 allowed_auths_operator md5
 allowed_auths_admin md5
 guid %x
endlan
chassis_control "./machine"
user 2 true "%s" "%s" admin 10 md5
`, host, port, guid, c.Username, c.Password)
	if c.Console != "" {
		settings += fmt.Sprintf("sol \"tcp:%s\" 115200\n", c.Console)
	}
	image := c.FRU()
	commands := fmt.Sprintf(`mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 1 3 0x88 0x8f 0x2a7c 0x0001
sel_enable 0x20 100 0x0a
mc_add_fru_data 0x20 0 %d data % #x
mc_enable 0x20
debug msg
`, len(image), image)
	for _, event := range c.Events {
		commands += fmt.Sprintf("sel_add 0x20 0x02 0 0 0 0 0x20 0 0x04 % #x\n", event)
	}
	for name, text := range map[string]string{"lan.conf": settings, "commands": commands, "machine": script} {
		if err := os.WriteFile(filepath.Join(b.folder, name), []byte(text), 0o700); err != nil { //nolint:gosec // one is a script
			return err
		}
	}
	return nil
}

// FRU returns the image of the FRU (FRU Information Storage Definition 1.0).
func (c Config) FRU() []byte {
	chassis := area([]byte{0x17}, "", c.ChassisSerial)
	board := area([]byte{0, 0, 0, 0}, c.Maker, c.Model, c.BoardSerial, "", "")
	product := area([]byte{0}, c.Maker, c.Model, "", "", c.Serial, "", "")
	header := summed([]byte{1, 0, 1, 1 + chassis[1], 1 + chassis[1] + board[1], 0, 0})
	return slices.Concat(header, chassis, board, product)
}

func area(head []byte, texts ...string) []byte {
	data := append([]byte{1, 0}, head...)
	for _, text := range texts {
		data = append(append(data, 0xc0|byte(len(text)&0x3f)), text...)
	}
	for data = append(data, 0xc1); len(data)%8 != 7; {
		data = append(data, 0)
	}
	data[1] = byte((len(data) + 1) / 8 & 0xff)
	return summed(data)
}

// summed appends the byte that brings the sum to zero.
func summed(data []byte) []byte {
	var sum byte
	for _, b := range data {
		sum += b
	}
	return append(data, -sum)
}
