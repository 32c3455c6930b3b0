package sql

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// clocks are the SQL functions that are called without parentheses, such as CURRENT_DATE.
var clocks = syntax.WordSet(
	"CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER CURRENT_ROLE LOCALTIME LOCALTIMESTAMP",
)

// isValueFunction reports whether a name is one of the clocks, and not a column.
func isValueFunction(name syntax.Ident) bool { return !name.Quoted && clocks[upper(name.Name)] }

// niladicName returns f in lower case for an expression f or f(), and "" for any other node.
func niladicName(n syntax.Node) string {
	call, isCall := n.(*syntax.Call)
	if !isCall {
		return bareWord(n)
	}

	hasClauses := call.Over != nil || call.Filter != nil || call.OrderBy != nil || call.WithinGroup != nil
	if call.Receiver != nil || len(call.Name) > 1 || len(call.Args) > 0 || hasClauses {
		return ""
	}
	return functionName(call)
}

// timeFunctionOf returns the function that a node calls, if it returns the current time.
func timeFunctionOf(n syntax.Node) (_ timeFunction, ok bool) {
	if column, isColumn := n.(*syntax.ColumnRef); isColumn && !isValueFunction(column.Path[0]) {
		return timeFunction{}, false
	}
	f, ok := timeFunctions[niladicName(n)]
	return f, ok
}

// ReadsClock reports whether a node is now(), current_date or one of their relatives. It ignores the node's children.
func ReadsClock(n syntax.Node) bool {
	_, ok := timeFunctionOf(n)
	return ok || clockReceiver(n) != nil
}

// clockReceiver returns current_date for current_date.strftime('%Y'), and likewise for its relatives, or else nil.
func clockReceiver(n syntax.Node) syntax.Expr {
	call, isCall := n.(*syntax.Call)
	if !isCall || call.Receiver != nil || len(call.Name) != 2 {
		return nil
	}

	receiver := &syntax.ColumnRef{Path: call.Name[:1]}
	if !ReadsClock(receiver) {
		return nil
	}
	return receiver
}

// Clocks returns the time functions without parentheses in a statement, such as current_date, and the tables whose
// columns could have their names. Both are nil if there is no such function.
func (c *Change) Clocks() (names []string, tables []*syntax.TableRef) {
	for x := range syntax.All[syntax.Expr](c.tree) {
		if !ReadsClock(x) {
			continue
		}
		if name := bareWord(cmp.Or(clockReceiver(x), x)); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	if names == nil {
		return nil, nil
	}
	return names, syntax.Tables(c.tree)
}

// FreezeTime returns a copy of a query with constants in place of now(), current_date and their relatives, so that all
// queries of a statement see the same time. now is in the session's time zone.
func FreezeTime[T syntax.Node](query T, now time.Time) T {
	isName := map[syntax.Node]bool{} // nodes that look like values, but name a column or a table function
	return syntax.CloneWith(query, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.TableFunction:
			isName[n.Call] = true
		case *syntax.Star:
			for _, column := range n.Exclude {
				isName[column] = true
			}
		case *syntax.Call:
			if receiver := clockReceiver(n); receiver != nil {
				method := *n
				method.Receiver = &syntax.Paren{X: receiver}
				method.Name = n.Name[1:]
				return FreezeTime(&method, now)
			}
		}

		f, isTime := timeFunctionOf(n)
		if !isTime || isName[n] {
			return nil
		}
		return syntax.NewCast(syntax.NewString(now.Format(f.layout)), syntax.NewType(f.result))
	})
}

// timeFunction describes the result of a function that returns the current time.
type timeFunction struct {
	result string
	layout string
}

var (
	currentTimestamp = timeFunction{"TIMESTAMPTZ", "2006-01-02 15:04:05.999999-07:00"}
	currentDate      = timeFunction{"DATE", time.DateOnly}
	currentTime      = timeFunction{"TIMETZ", "15:04:05.999999-07:00"}
	localTimestamp   = timeFunction{"TIMESTAMP", "2006-01-02 15:04:05.999999"}
	localTime        = timeFunction{"TIME", "15:04:05.999999"}
)

var timeFunctions = map[string]timeFunction{
	"now":                    currentTimestamp,
	"current_timestamp":      currentTimestamp,
	"get_current_timestamp":  currentTimestamp,
	"transaction_timestamp":  currentTimestamp,
	"today":                  currentDate,
	"current_date":           currentDate,
	"current_time":           currentTime,
	"get_current_time":       currentTime,
	"localtimestamp":         localTimestamp,
	"current_localtimestamp": localTimestamp,
	"localtime":              localTime,
	"current_localtime":      localTime,
}
