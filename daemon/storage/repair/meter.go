package repair

import (
	"sync"
	"time"
)

// Meter measures a rate in bytes per second over the last minute. It is safe for
// concurrent use.
type Meter struct {
	now func() time.Time

	mu      sync.Mutex
	since   time.Time
	buckets [meterSeconds]bucket
	total   int64
}

const meterSeconds = 60

// bucket counts the bytes measured in one second.
type bucket struct {
	second int64
	bytes  int64
}

// NewMeter returns a throughput meter that uses the given clock.
func NewMeter(now func() time.Time) *Meter { return &Meter{now: now, since: now()} }

// Add records transferred bytes.
func (m *Meter) Add(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	second := m.now().Unix()
	b := &m.buckets[second%meterSeconds]
	if b.second != second {
		*b = bucket{second: second}
	}
	b.bytes += bytes
	m.total += bytes
}

// Total returns all bytes recorded since the meter was created.
func (m *Meter) Total() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total
}

// Rate returns the bytes per second over the last minute, or since the start of the meter
// if that is shorter.
func (m *Meter) Rate() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	sum := int64(0)
	for _, b := range m.buckets {
		if age := now.Unix() - b.second; age >= 0 && age < meterSeconds {
			sum += b.bytes
		}
	}
	over := min(max(now.Sub(m.since), time.Second), meterSeconds*time.Second)
	return int64(float64(sum) / over.Seconds())
}
