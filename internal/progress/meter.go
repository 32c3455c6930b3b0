package progress

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

var started = time.Now()

// process is the ledger of this process. Its rate leaves room for the garbage collector and the network, which work for
// a statement without being its workers.
var process = Ledger{
	Now:     func() time.Duration { return time.Since(started) },
	Used:    func() time.Duration { return ReadClock(unix.CLOCK_PROCESS_CPUTIME_ID) },
	MaxRate: 2,
}

// ReadClock returns the time of a POSIX clock, or 0 if there is no such clock.
func ReadClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t)
	return time.Duration(t.Nano())
}

// Background counts the caller as busy until end is called, so that statements are not charged for its work.
func Background() (end func()) {
	a := process.Open()
	a.Add(1, 0)
	return func() { a.Close() }
}

// Usage is what a statement has used so far. Nodes send it to each other.
type Usage struct {
	Rows     int64 `json:"rows,omitempty"`     // read or skipped, by the scans that the caller may watch
	Expected int64 `json:"expected,omitempty"` // the total of these scans

	HiddenRows     int64 `json:"hidden_rows,omitempty"` // the same for hidden scans
	HiddenExpected int64 `json:"hidden_expected,omitempty"`

	Tables []string `json:"tables,omitempty"` // sorted, without those of hidden scans

	// IsRestricted says that there are hidden scans. Only administrators may then see the fields below.
	IsRestricted bool `json:"restricted,omitempty"`

	CPU          time.Duration `json:"cpu,omitempty"`
	BytesRead    int64         `json:"bytes_read,omitempty"` // as stored
	BytesWritten int64         `json:"-"`                    // in memory; only the node of a statement writes
}

// AddCounts adds the numbers of another usage, multiplied by sign.
func (u *Usage) AddCounts(sign int64, other Usage) {
	u.Rows += sign * other.Rows
	u.Expected += sign * other.Expected
	u.HiddenRows += sign * other.HiddenRows
	u.HiddenExpected += sign * other.HiddenExpected
	u.CPU += time.Duration(sign) * other.CPU
	u.BytesRead += sign * other.BytesRead
	u.BytesWritten += sign * other.BytesWritten
}

// Meter measures the Usage of a statement. A nil Meter counts nothing. It is safe for concurrent use.
type Meter struct {
	parent  *Meter   // of a hidden meter, which counts in it
	account *Account // nil before Start

	mu         sync.Mutex
	usage      Usage // without the charge of account
	tableBytes int
}

// Estimates of the busy time of the network's goroutines.
const (
	callTime = 250 * time.Microsecond
	byteTime = 2 * time.Nanosecond
)

// Start makes the meter take its share of the process's CPU time, until Stop. No other method may be running.
func (m *Meter) Start() {
	m.account = process.Open()
	m.account.Add(0, callTime)
}

// Stop adds the last CPU time of a started meter.
func (m *Meter) Stop() { m.account.Close() }

// Hidden returns the meter for scans whose numbers could reveal rows that the caller may not read.
func (m *Meter) Hidden() *Meter {
	if m == nil || m.parent != nil {
		return m
	}
	m.Add(Usage{IsRestricted: true})
	return &Meter{parent: m, account: m.account}
}

// Busy counts one more goroutine as working for the statement, until a call of Idle.
func (m *Meter) Busy() { m.addBusy(1, 0) }

// Idle undoes a call of Busy.
func (m *Meter) Idle() { m.addBusy(-1, 0) }

// Transfer counts the work of sending or receiving bytes.
func (m *Meter) Transfer(bytes int64) { m.addBusy(0, time.Duration(bytes)*byteTime) }

func (m *Meter) addBusy(workers int, busy time.Duration) {
	if m != nil && m.account != nil {
		m.account.Add(workers, busy)
	}
}

// Expect adds the row count of a starting scan to the expected total.
func (m *Meter) Expect(rows int64) { m.Add(Usage{Expected: rows}) }

// Done adds rows that were read or skipped.
func (m *Meter) Done(rows int64) { m.Add(Usage{Rows: rows}) }

// Read adds stored bytes that were read.
func (m *Meter) Read(bytes int64) { m.Add(Usage{BytesRead: bytes}) }

// Wrote adds the size in memory of rows that are written.
func (m *Meter) Wrote(bytes int64) { m.Add(Usage{BytesWritten: bytes}) }

// AddTable adds the name of a table that the statement reads or writes.
func (m *Meter) AddTable(name string) { m.Add(Usage{Tables: []string{name}}) }

// maxTableBytes limits the names of a statement's tables, so that they fit in the header of a message between nodes.
const maxTableBytes = 2 << 10

// Add adds usage, such as that of another process or node.
func (m *Meter) Add(u Usage) {
	if m == nil {
		return
	}
	if m.parent != nil {
		u.AddCounts(1, Usage{Rows: -u.Rows, Expected: -u.Expected, HiddenRows: u.Rows, HiddenExpected: u.Expected})
		u.Tables = nil
		m = m.parent
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.usage.AddCounts(1, u)
	m.usage.IsRestricted = m.usage.IsRestricted || u.IsRestricted
	for _, name := range u.Tables {
		if i, found := slices.BinarySearch(m.usage.Tables, name); !found && m.tableBytes+len(name) <= maxTableBytes {
			m.usage.Tables = slices.Insert(slices.Clip(m.usage.Tables), i, name) // a copy, because Usage shares it
			m.tableBytes += len(name)
		}
	}
}

// Usage returns all that was counted, whoever may see it. For a hidden meter it returns nothing.
func (m *Meter) Usage() Usage {
	if m == nil || m.parent != nil {
		return Usage{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.usage
	if m.account != nil {
		u.CPU += m.account.Charged()
	}
	return u
}

// Rows returns the rows read or skipped so far, and the total rows of all started scans. It omits hidden scans.
func (m *Meter) Rows() (done, expected int64) {
	u := m.Usage()
	return u.Rows, u.Expected
}

type meterKey struct{}

// With returns a context that carries a meter.
func With(ctx context.Context, m *Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// From returns the meter of a context, or nil.
func From(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}
