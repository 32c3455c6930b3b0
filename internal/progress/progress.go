// Package progress counts the rows that running statements have read, so that a client can ask how long they take:
//
//	defer meters.Begin(id)()                // id is from the client
//	meters.Of(id).Expect(1000)              // by each scan of the statement
//	meters.Of(id).Done(10)                  // by each block
//	done, expected := meters.Of(id).Rows()  // for the client
package progress

import (
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
)

// Meter counts the rows that the scans of a statement have to read, and those that they have read or skipped. Nil
// counts nothing. It is safe for concurrent use.
type Meter struct{ expected, done atomic.Int64 }

// Expect adds the rows of a scan that begins.
func (m *Meter) Expect(rows int64) {
	if m != nil {
		m.expected.Add(rows)
	}
}

// Done adds rows that were read or skipped.
func (m *Meter) Done(rows int64) {
	if m != nil {
		m.done.Add(rows)
	}
}

// Rows returns how many rows were read or skipped, and how many there are in the scans that have begun.
func (m *Meter) Rows() (done, expected int64) {
	if m == nil {
		return 0, 0
	}
	return m.done.Load(), m.expected.Load()
}

// Meters are the meters of the statements that run on a node, by id. The zero value is ready, and safe for concurrent
// use.
type Meters struct {
	mu   sync.Mutex
	byID map[string]*entry
}

// entry is a meter and the number of its calls: the statement, and the scans of a tarn-sqld for it.
type entry struct {
	meter *Meter
	calls int
}

// maxID is the length of the longest id, in bytes.
const maxID = 64

// Begin keeps a meter until end is called. A call without an id, or with a longer one than maxID, has none.
func (m *Meters) Begin(id string) (end func()) {
	if id == "" || len(id) > maxID {
		return func() {}
	}
	return m.keep(id, new(Meter))
}

// Add is Begin for a meter that the caller has. It returns a new id.
func (m *Meters) Add(meter *Meter) (id string, end func()) {
	id = uuid.NewString()
	return id, m.keep(id, meter)
}

// keep adds a call to the entry of an id, or makes one with the meter.
func (m *Meters) keep(id string, meter *Meter) (end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byID == nil {
		m.byID = map[string]*entry{}
	}
	if m.byID[id] == nil {
		m.byID[id] = &entry{meter: meter}
	}
	m.byID[id].calls++
	return func() { m.end(id) }
}

func (m *Meters) end(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byID[id].calls--
	if m.byID[id].calls == 0 {
		delete(m.byID, id)
	}
}

// Of returns the meter of a running call, or nil.
func (m *Meters) Of(id string) *Meter {
	if id == "" {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.byID[id]; e != nil {
		return e.meter
	}
	return nil
}
