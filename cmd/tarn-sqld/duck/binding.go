package duck

import (
	"slices"
	"sync"
	"sync/atomic"
)

// binding is a scan in one of DuckDB's plans. A table has several if a statement reads it repeatedly, or if the
// optimizer copies a part of the plan, as it does to inline a WITH query.
type binding struct {
	source    *source
	reference int64         // identifies the table reference; a copy has that of its original
	filters   []*Expression // see Scan.Filters; only the optimizer adds to them
}

// anyReference is the reference of a scan that Conn.defineViews has named. Its copies cannot be recognized.
const anyReference = 0

// Close is called when DuckDB frees the scan, or its whole plan.
func (b *binding) Close() error {
	b.source.conn.bindings.remove(b)
	return nil
}

// bindings are the scans in the current plans of a connection. They are safe for concurrent use.
type bindings struct {
	references atomic.Int64 // the last binding.reference

	mu  sync.Mutex
	all []*binding
}

// add returns a new binding. DuckDB does not offer its filters again to a copy, and does not say which scan it has
// copied. So a copy starts with the filters that all scans of its reference share.
func (l *bindings) add(s *source, reference int64) *binding {
	l.mu.Lock()
	defer l.mu.Unlock()

	b := &binding{source: s, reference: reference}
	isFirst := true
	for _, other := range l.all {
		if other.reference != reference || reference == anyReference {
			continue
		}
		if isFirst {
			b.filters = slices.Clone(other.filters)
			isFirst = false
		}
		b.filters = slices.DeleteFunc(b.filters, func(e *Expression) bool { return !slices.Contains(other.filters, e) })
	}
	l.all = append(l.all, b)
	return b
}

func (l *bindings) list() []*binding {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

func (l *bindings) remove(b *binding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(other *binding) bool { return other == b })
}
