// Package progress measures running statements, for the query log and so that a client can show their progress:
//
//	defer meters.Begin(id)()                // id is from the client
//	meters.Of(id).Expect(1000)              // by each scan of the statement
//	meters.Of(id).Done(10)                  // by each block
//	done, expected := meters.Of(id).Rows()  // for the client
//
// See docs/internals/cluster.md#usage.
package progress

import (
	"sync"

	"github.com/google/uuid"
)

// Meters is a registry of the meters of a node's running statements, by id. The zero value is ready to use, and safe
// for concurrent use.
type Meters struct {
	mu   sync.Mutex
	byID map[string]*entry
}

// entry is a meter with a reference count: one for the statement, and one for each scan that tarn-sqld runs for it.
type entry struct {
	meter *Meter
	calls int
}

// maxID is the maximum length of an id, in bytes.
const maxID = 64

// Begin registers a meter under id until end is called. It does nothing if id is empty or longer than maxID.
func (m *Meters) Begin(id string) (end func()) { return m.Keep(id, new(Meter)) }

// Keep is like Begin for an existing meter.
func (m *Meters) Keep(id string, meter *Meter) (end func()) {
	if id == "" || len(id) > maxID {
		return func() {}
	}
	return m.keep(id, meter)
}

// Add registers an existing meter under a new id, until end is called.
func (m *Meters) Add(meter *Meter) (id string, end func()) {
	id = uuid.NewString()
	return id, m.keep(id, meter)
}

// keep takes a reference to the meter registered under id, registering meter if there is none. end drops the reference.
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

// Of returns the meter registered under id, or nil.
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
