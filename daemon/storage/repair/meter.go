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
	buckets [meterSeconds]meterBucket
	total   int64
	earlier int64 // the part of total before the last EndRepair
}

const meterSeconds = 60

// meterBucket counts the bytes measured in one second.
type meterBucket struct {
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
		*b = meterBucket{second: second}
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

// EndRepair sets the count of Current to zero.
func (m *Meter) EndRepair() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.earlier = m.total
}

// Current returns the bytes recorded since the last EndRepair.
func (m *Meter) Current() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total - m.earlier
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
