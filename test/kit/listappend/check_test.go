package listappend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit/bank"
)

func TestCheck(t *testing.T) {
	x, y := Key{"t", 1}, Key{"t", 2}
	read := func(key Key, saw ...int64) Access { return Access{Key: key, Saw: saw} }
	add := func(key Key, value int64, saw ...int64) Access { return Access{Key: key, Saw: saw, Appended: value} }
	ending := func(outcome bank.Outcome) func(...Access) *Transaction {
		return func(accesses ...Access) *Transaction {
			tx := &Transaction{Accesses: accesses, Outcome: outcome}
			for _, a := range accesses {
				tx.Values = append(tx.Values, a.Appended)
			}
			return tx
		}
	}
	ok, failed, unknown := ending(bank.Committed), ending(bank.Failed), ending(bank.Unknown)
	type history = []*Transaction
	type lists = map[Key][]int64

	for name, c := range map[string]struct {
		history history
		final   lists
		want    string
	}{
		"serial":            {history{ok(add(x, 1), read(x, 1)), ok(read(y), add(x, 2, 1))}, lists{x: {1, 2}}, ""},
		"unknown outcomes":  {history{unknown(add(x, 1)), unknown(add(x, 2))}, lists{x: {2}}, ""},
		"prevented skew":    {history{ok(read(x), add(y, 1)), failed(read(y), add(x, 2))}, lists{y: {1}}, ""},
		"lost update":       {history{ok(add(x, 1)), ok(add(x, 2))}, lists{x: {2}}, "is lost"},
		"half a commit":     {history{unknown(add(x, 1), add(y, 2))}, lists{x: {1}}, "is lost"},
		"failed write":      {history{failed(add(x, 1))}, lists{x: {1}}, "has failed"},
		"undone write":      {history{ok(read(x))}, lists{x: {1}}, "savepoint"},
		"doubled write":     {history{ok(add(x, 1))}, lists{x: {1, 1}}, "doubled"},
		"dirty read":        {history{failed(add(x, 1)), failed(read(x, 1))}, nil, "uncommitted"},
		"intermediate read": {history{ok(add(x, 1), add(x, 2, 1)), ok(read(x, 1))}, lists{x: {1, 2}}, "a part"},
		"own write unseen":  {history{ok(add(x, 1), read(x))}, lists{x: {1}}, "its own"},
		"stale read":        {history{ok(add(x, 1)), ok(Access{Key: x, Since: time.Now()})}, lists{x: {1}}, "earlier"},
		"read skew":         {history{ok(add(x, 1), add(y, 2)), ok(read(x), read(y, 2))}, lists{x: {1}, y: {2}}, "-wr"},
		"write skew": {
			history{ok(read(x), add(y, 1)), unknown(read(y), add(x, 2))}, lists{x: {2}, y: {1}}, "-rw",
		},
		"write cycle": {
			history{ok(add(x, 1), add(y, 4, 3)), ok(add(x, 2, 1), add(y, 3))}, lists{x: {1, 2}, y: {3, 4}}, "-ww",
		},
		"read-only anomaly": {
			history{ok(read(y), add(x, 1)), ok(add(y, 2)), ok(read(x), read(y, 2))}, lists{x: {1}, y: {2}}, "-rw",
		},
	} {
		for i, tx := range c.history {
			tx.Name = fmt.Sprint("T", i+1)
		}
		graph, err := Check(c.history, c.final)
		got := fmt.Sprint(err)
		if err == nil {
			got = graph.Cycle()
		}
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s: got %q; want %q", name, got, c.want)
		}
	}
}
