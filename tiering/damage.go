package tiering

import (
	"errors"
	"fmt"
	"strings"
)

// Sentinel errors of stripe operations. Test for them with errors.Is.
var (
	ErrCorrupt = errors.New("corrupt")                 // data differs from what was written
	ErrTooFew  = errors.New("too few shards are left") // the stripe cannot be decoded
)

// Damage is a damaged or unreadable shard of a stripe.
type Damage struct {
	Slot int
	Name string
	Err  error
}

// String formats the damaged shard's position in its stripe, its name and the error.
func (d Damage) String() string { return fmt.Sprintf("slot %d (%s): %v", d.Slot, d.Name, d.Err) }

// StripeError lists the unusable shards of a stripe.
type StripeError struct {
	Stripe string
	Scheme Scheme
	Damage []Damage
	Err    error // the consequence, such as ErrTooFew; nil if there is none
}

// Error lists every unusable shard with the reason.
func (e *StripeError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "stripe %s (%v): ", e.Stripe, e.Scheme)
	if e.Err != nil {
		fmt.Fprintf(&b, "%v: ", e.Err)
	}
	for i, d := range e.Damage {
		if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(d.String())
	}
	return b.String()
}

// Unwrap returns all errors, for errors.Is.
func (e *StripeError) Unwrap() []error {
	all := make([]error, 0, len(e.Damage)+1)
	if e.Err != nil {
		all = append(all, e.Err)
	}
	for _, d := range e.Damage {
		all = append(all, d.Err)
	}
	return all
}

// damageError builds a StripeError from per-shard errors, or returns nil if no shard has an error.
func (s *Stripe) damageError(bad []error, follows error) error {
	e := &StripeError{Stripe: s.ID, Scheme: s.Scheme, Err: follows}
	for slot, err := range bad {
		if err != nil {
			e.Damage = append(e.Damage, Damage{slot, s.Name(slot), err})
		}
	}
	if len(e.Damage) == 0 {
		return nil
	}
	return e
}
