package expr

import "time"

// Restriction is the part of a table that one caller may read. Its expressions are evaluated in UTC and over the stored
// values, and must not be able to fail, because an error would reveal a hidden value.
type Restriction struct {
	Where  *Expr            `json:"where,omitempty"`  // the visible rows; nil: all
	Masks  map[string]*Expr `json:"masks,omitempty"`  // the values of masked columns, by exact name
	Denied []string         `json:"denied,omitempty"` // exact names of the columns without the privilege SELECT
	Now    time.Time        `json:"now,omitzero"`     // the value of now(), which the caller cannot choose
	IDKey  *[32]byte        `json:"id_key,omitempty"` // encrypts row ids; nil: they are plain
}

// Rewrite returns a copy of e in which replace has replaced each node, after the node's arguments. replace may change
// and return its argument. e may be nil.
func Rewrite(e *Expr, replace func(*Expr) *Expr) *Expr {
	if e == nil {
		return nil
	}
	next := *e
	next.Args = nil
	for _, a := range e.Args {
		next.Args = append(next.Args, Rewrite(a, replace))
	}
	return replace(&next)
}
