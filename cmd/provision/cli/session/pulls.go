package session

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/pxe/assets"
)

// pulls has the progress of the downloads of this process.
type pulls struct {
	mu    sync.Mutex
	files map[assets.Ref]pulled
	began time.Time
}

// pulled is the progress of one download, in bytes.
type pulled struct {
	first int64 // what was in the cache at the start, from an interrupted download
	done  int64
	total int64 // -1 while the size is unknown
}

// Progress records the progress of a file. It is used as assets.Options.OnProgress.
func (p *pulls) Progress(ref assets.Ref, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files == nil {
		p.files, p.began = map[assets.Ref]pulled{}, time.Now()
	}
	f, known := p.files[ref]
	if !known {
		f.first = done
	}
	f.done, f.total = done, total
	p.files[ref] = f
}

// Text returns the progress of all downloads together.
func (p *pulls) Text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.files) == 0 {
		return "preparing the boot files"
	}
	var done, total, fetched int64
	complete := true
	for _, f := range p.files {
		done, total, fetched = done+f.done, total+max(f.total, f.done), fetched+f.done-f.first
		complete = complete && f.total >= 0
	}
	return "fetching boot files: " + amount(done, total, complete, fetched, time.Since(p.began))
}

// barWidth is the number of characters in a bar.
const barWidth = 20

// amount returns a progress bar with bytes, percentage and rate. If the total is unknown, it returns only the
// bytes and the rate.
func amount(done, total int64, complete bool, fetched int64, took time.Duration) string {
	rate := ""
	if took >= time.Second {
		rate = ", " + assets.Bytes(int64(float64(fetched)/took.Seconds())) + "/s"
	}
	if !complete || total == 0 {
		return assets.Bytes(done) + rate
	}
	full := int(barWidth * done / total)
	return fmt.Sprintf("[%s%s] %s of %s, %d %%%s", strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), assets.Bytes(done), assets.Bytes(total), 100*done/total, rate)
}
