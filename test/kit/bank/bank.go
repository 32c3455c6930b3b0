// Package bank records the history of a bank's transfers, and checks states of its tables against that history. The
// cluster tests and the simulation share it; see docs/internals/testing.md#the-bank.
//
//	h := bank.NewHistory(1000)
//	t := h.Begin(rng)                      // checking 7 pays 30 to savings 12, and the journal gets row 1000
//	err := h.End(t, bank.Committed)        // the outcome that the client was given
//	err = h.Check(bank.Read{Source: "backup", From: called, To: returned, State: state})
//
// Each transfer adds its id to the journal. So a state names its transfers, every other row follows from them, and no
// search for a serial order is needed.
package bank

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// Indexes of Tables and of a State.
const (
	Checking = iota
	Savings
	Journal
)

// Tables are the names of the bank's tables. Each opens with the same rows: ids from 0, with the amount Opening.
var Tables = [...]string{"checking", "savings", "journal"}

// Opening is the initial amount of each row.
const Opening = 1000

// Row is an account with its balance, or a journal entry.
type Row struct{ ID, Amount int64 }

// State has the rows of each table, in any order.
type State [len(Tables)][]Row

// Outcome is the result of a transfer, as reported to its client.
type Outcome string

// The outcomes of a transfer.
const (
	Unknown   Outcome = "unknown" // also while it runs
	Committed Outcome = "committed"
	Failed    Outcome = "failed" // it has no effect, and never will
)

// Transfer moves an amount from a checking account to a savings account, and adds the row (ID, Amount) to the journal.
// With the amount 0 it is only that row, so one statement can make it.
type Transfer struct {
	ID           int64
	Payer, Payee int64
	Amount       int64
	Called       time.Time

	outcome Outcome
	visible time.Time // when it was first acknowledged or read; zero: not yet
	witness string    // the first read that had it
}

// String implements fmt.Stringer.
func (t *Transfer) String() string {
	return fmt.Sprintf("transfer %d (%d from %d to %d, called at %s)",
		t.ID, t.Amount, t.Payer, t.Payee, stamp(t.Called))
}

func stamp(t time.Time) string { return t.UTC().Format("15:04:05.000000") }

// History records transfers and reads, with the times of time.Now. It is safe for concurrent use.
type History struct {
	accounts int64

	mu        sync.Mutex
	transfers []*Transfer // by id, from accounts on
	states    map[int]observed
	log       strings.Builder
}

// NewHistory returns the history of a bank whose tables open with this number of rows.
func NewHistory(accounts int) *History {
	return &History{accounts: int64(accounts), states: map[int]observed{}}
}

// hotAccounts is the number of accounts that a third of all transfers use, so that transfers conflict.
const hotAccounts = 3

// Begin draws and records a transfer. Call it before the transfer's first statement is sent.
func (h *History) Begin(rng *rand.Rand) *Transfer {
	among := h.accounts
	if rng.IntN(3) == 0 {
		among = min(among, hotAccounts)
	}
	return h.add(&Transfer{Payer: rng.Int64N(among), Payee: rng.Int64N(among), Amount: 1 + rng.Int64N(100)})
}

// BeginEntry is Begin for a transfer with the amount 0.
func (h *History) BeginEntry() *Transfer { return h.add(&Transfer{}) }

func (h *History) add(t *Transfer) *Transfer {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.ID = h.accounts + int64(len(h.transfers))
	t.Called = time.Now()
	t.outcome = Unknown
	h.transfers = append(h.transfers, t)
	h.logf("%v", t)
	return t
}

// End records the outcome of a transfer. It may be called again, if a client asks again. The error wraps
// ErrFalseFailure if the transfer is called failed, but was also read or acknowledged.
func (h *History) End(t *Transfer, outcome Outcome) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.logf("transfer %d: %s", t.ID, outcome)
	if outcome == Committed {
		t.show("its acknowledgment")
	}
	if t.outcome != Failed && outcome != Unknown {
		t.outcome = outcome
	}
	if t.outcome == Failed && t.witness != "" {
		return fmt.Errorf("%w: %v, by %s", ErrFalseFailure, t, t.witness)
	}
	return nil
}

// show records that a transfer is known to be committed.
func (t *Transfer) show(witness string) {
	if t.witness == "" {
		t.witness = witness
		t.visible = time.Now()
	}
}

func (t *Transfer) isKnownBefore(at time.Time) bool { return t.witness != "" && t.visible.Before(at) }

// Promised returns the call times of transfers, oldest first, after which at most n transfers can have changed the
// accounts. Retention promises the accounts at these times, if it keeps the states before n statements.
func (h *History) Promised(n int) (times []time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.transfers {
		later := 0
		for _, other := range h.transfers {
			if other.Amount != 0 && other.outcome != Failed && !other.isKnownBefore(t.Called) {
				later++
			}
		}
		if later <= n {
			times = append(times, t.Called)
		}
	}
	return times
}

// Note adds a line to the history, such as a fault or an error message.
func (h *History) Note(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.logf(format, args...)
}

func (h *History) logf(format string, args ...any) {
	fmt.Fprintln(&h.log, stamp(time.Now()), fmt.Sprintf(format, args...))
}

// String returns the history, with one line for each event.
func (h *History) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.log.String()
}
