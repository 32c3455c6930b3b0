package bank

import (
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"
)

// The violations that Check and End wrap.
var (
	ErrFalseFailure = errors.New("a failed transfer has an effect")
	ErrTotal        = errors.New("the total is wrong")
	ErrRows         = errors.New("the rows do not follow from the journal")
	ErrMissing      = errors.New("a committed transfer is missing")
	ErrEarly        = errors.New("a transfer is visible before its call")
	ErrFork         = errors.New("two states fit no common commit order")
)

// Read is a state that the bank must have had at some instant from From to To:
//
//	a query, a backup           its call and its return
//	AS OF TIMESTAMP t           t and t
//	a second site, a recovery   the time up to which it promises all commits, and now
type Read struct {
	Source   string
	From, To time.Time
	State    State

	// NoJournal means that the journal has expired for that time, so only the total is checked. Retention promises less
	// for a table from which no rows are removed.
	NoJournal bool
}

// observed is the set of transfers in a state, as a bitmap of their ids.
type observed struct {
	source string
	ids    *big.Int
}

// Check records a read, and returns an error if the bank cannot have had that state at that time. A transfer that it
// finds must be in all later states, and must not be called failed later.
func (h *History) Check(r Read) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	source := fmt.Sprintf("%s (%s to %s)", r.Source, stamp(r.From), stamp(r.To))
	h.logf("%s has %d journal rows", source, len(r.State[Journal]))
	if err := h.check(r, source); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

func (h *History) check(r Read, source string) error {
	want := 2 * h.accounts * Opening
	if got := total(r.State[Checking]) + total(r.State[Savings]); got != want {
		return fmt.Errorf("%w: %d; want %d", ErrTotal, got, want)
	}
	if r.NoJournal {
		return nil
	}

	seen := observed{source, new(big.Int)}
	var transfers []*Transfer
	for _, row := range r.State[Journal] {
		if i := row.ID - h.accounts; i >= 0 && i < int64(len(h.transfers)) && seen.ids.Bit(int(row.ID)) == 0 {
			seen.ids.SetBit(seen.ids, int(row.ID), 1)
			transfers = append(transfers, h.transfers[i])
		}
	}

	for i, amounts := range h.replay(transfers) {
		if err := compare(r.State[i], amounts); err != nil {
			return fmt.Errorf("%w: table %s: %w", ErrRows, Tables[i], err)
		}
	}
	if err := h.checkTimes(r, transfers, seen); err != nil {
		return err
	}
	if err := h.checkOrder(len(transfers), seen); err != nil {
		return err
	}

	for _, t := range transfers {
		t.show(source)
	}
	return nil
}

func total(rows []Row) (sum int64) {
	for _, row := range rows {
		sum += row.Amount
	}
	return sum
}

// replay returns the amounts of each table by id, after some transfers.
func (h *History) replay(transfers []*Transfer) (tables [len(Tables)]map[int64]int64) {
	for i := range tables {
		tables[i] = map[int64]int64{}
		for id := range h.accounts {
			tables[i][id] = Opening
		}
	}
	for _, t := range transfers {
		tables[Checking][t.Payer] -= t.Amount
		tables[Savings][t.Payee] += t.Amount
		tables[Journal][t.ID] = t.Amount
	}
	return tables
}

// compare returns an error unless rows has each row of want exactly once. It consumes want.
func compare(rows []Row, want map[int64]int64) error {
	for _, row := range rows {
		amount, ok := want[row.ID]
		if !ok {
			return fmt.Errorf("row %d is a duplicate, or was never written", row.ID)
		}
		if row.Amount != amount {
			return fmt.Errorf("row %d has the amount %d; want %d", row.ID, row.Amount, amount)
		}
		delete(want, row.ID)
	}
	if len(want) > 0 {
		return fmt.Errorf("%d rows are missing, from id %d on", len(want), slices.Min(slices.Collect(maps.Keys(want))))
	}
	return nil
}

// checkTimes checks that a state has exactly the transfers that real time allows.
func (h *History) checkTimes(r Read, transfers []*Transfer, seen observed) error {
	earliest := r.From // the state cannot be older than the call of any of its transfers
	for _, t := range transfers {
		switch {
		case t.outcome == Failed:
			return fmt.Errorf("%w: %v", ErrFalseFailure, t)
		case t.Called.After(r.To):
			return fmt.Errorf("%w: %v", ErrEarly, t)
		case t.Called.After(earliest):
			earliest = t.Called
		}
	}

	for _, t := range h.transfers {
		if t.isKnownBefore(earliest) && seen.ids.Bit(int(t.ID)) == 0 {
			return fmt.Errorf("%w: %v, known since %s by %s", ErrMissing, t, stamp(t.visible), t.witness)
		}
	}
	return nil
}

// checkOrder checks that all states are prefixes of one commit order: of any two, the larger contains the smaller.
func (h *History) checkOrder(size int, seen observed) error {
	var common big.Int
	for _, other := range h.states {
		common.And(seen.ids, other.ids)
		if common.Cmp(seen.ids) != 0 && common.Cmp(other.ids) != 0 {
			return fmt.Errorf("%w: the other is %s", ErrFork, other.source)
		}
	}
	h.states[size] = seen
	return nil
}
