package metrics

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Cache is the cache of boot files. *assets.Cache implements it.
type Cache interface {
	// Usage returns how many bytes the cache uses on disk, and its quota or 0.
	Usage() (used, quota int64, err error)
	// Free returns the number of free bytes on its disk.
	Free() (int64, error)
}

// Results of a download.
const (
	downloadDone      = "done"
	downloadFailed    = "failed"
	downloadCancelled = "cancelled" // nobody waits for it any more
)

type assetMetrics struct {
	cache atomic.Pointer[Cache]

	opens, downloads *prometheus.CounterVec
	bytes            prometheus.Counter
}

func newAssets() *assetMetrics {
	m := &assetMetrics{
		opens:     counters("assets_opens_total", "Requests for boot files in the cache. A hit was in the cache, a miss had to be downloaded or was refused.", "result"),
		downloads: counters("assets_downloads_total", "Finished downloads from the Image Factory, by outcome. All attempts for one file count as one download.", "outcome"),
		bytes:     counter("assets_downloaded_bytes_total", "Bytes of completely downloaded boot files."),
	}
	for _, result := range []string{"hit", "miss"} {
		m.opens.WithLabelValues(result)
	}
	for _, outcome := range []string{downloadDone, downloadFailed, downloadCancelled} {
		m.downloads.WithLabelValues(outcome)
	}
	return m
}

func (m *assetMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.opens, m.downloads, m.bytes, m.now()}
}

// now returns the gauges of the cache. Unknown values are left out.
func (m *assetMetrics) now() now {
	size := desc("assets_size_bytes", "Size of the boot file cache on disk, in bytes.")
	limit := desc("assets_quota_bytes", "Maximum size of the cache in bytes. 0 means no limit but the disk.")
	free := desc("assets_disk_free_bytes", "Free bytes on the disk of the cache.")
	return now{
		descs: []*prometheus.Desc{size, limit, free},
		collect: func(to chan<- prometheus.Metric) {
			cache := m.cache.Load()
			if cache == nil {
				return
			}
			if used, quota, err := (*cache).Usage(); err == nil {
				gauge(to, size, float64(used))
				gauge(to, limit, float64(quota))
			}
			if left, err := (*cache).Free(); err == nil {
				gauge(to, free, float64(left))
			}
		},
	}
}

// Caching sets the cache.
func (s *Set) Caching(c Cache) {
	if s != nil {
		s.assets.cache.Store(&c)
	}
}

// AssetOpened counts a file that was asked for: assets.Options.OnOpen.
func (s *Set) AssetOpened(hit bool) {
	if s == nil {
		return
	}
	result := "miss"
	if hit {
		result = "hit"
	}
	s.assets.opens.WithLabelValues(result).Inc()
}

// AssetFetched counts a download: assets.Options.OnFetch.
func (s *Set) AssetFetched(bytes int64, err error) {
	if s == nil {
		return
	}
	outcome := downloadDone
	switch {
	case errors.Is(err, context.Canceled):
		outcome = downloadCancelled
	case err != nil:
		outcome = downloadFailed
	}
	s.assets.downloads.WithLabelValues(outcome).Inc()
	s.assets.bytes.Add(float64(bytes))
}
