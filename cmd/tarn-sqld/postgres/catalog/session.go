package catalog

import (
	"iter"
	"net"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// sessionTable has the sessions that the caller may see. Times are microseconds since 1970, and 0 if they are unknown.
func (d *definer) sessionTable() duck.Table {
	const estimate = 100
	names := []string{
		"pid", "database", "name", "application", "host", "port", "started", "transaction_started", "query_started",
		"state_changed", "state", "query",
	}
	types := []arrow.DataType{
		integers, texts, texts, texts, texts, integers, integers, integers, integers, integers, texts, texts,
	}
	return table(names, types, estimate, func([]int) (iter.Seq[[]any], error) {
		list, err := d.sessions()
		return func(yield func([]any) bool) {
			for _, s := range list.Sessions {
				host, port, _ := net.SplitHostPort(s.Client)
				number, _ := strconv.ParseInt(port, 10, 32)
				row := []any{
					s.ID, s.Database, s.Login, s.Application, host, number,
					micros(s.Started), micros(s.TransactionStarted), micros(s.QueryStarted), micros(s.StateChanged),
					s.State, s.SQL,
				}
				if !yield(row) {
					return
				}
			}
		}, err
	})
}

func micros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}
