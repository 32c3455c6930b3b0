package daemon_test

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// series is a scrape: samples with their labels, of which __name__ is one.
type series []sample

type sample struct {
	labels map[string]string
	value  float64
}

// promQL evaluates the part of PromQL that docs/operations/alerts.yml uses. It panics on anything
// else. The state before is for increase.
type promQL struct {
	tokens      []string
	now, before series
	asked       map[string]bool // names of metrics
}

var promToken = regexp.MustCompile(
	`\s*("(?:[^"\\]|\\.)*"|\[\w+\]|[a-zA-Z_:][\w:]*|[\d.]+|=~|!=|==|>=|<=|[-+*/<>(){},=])`,
)

func evaluate(expr string, now, before series) (result series, asked map[string]bool) {
	q := &promQL{now: now, before: before, asked: map[string]bool{}}
	for rest := expr; strings.TrimSpace(rest) != ""; {
		m := promToken.FindStringSubmatchIndex(rest)
		if m == nil || m[0] != 0 {
			panic("no token: " + rest)
		}
		q.tokens = append(q.tokens, rest[m[2]:m[3]])
		rest = rest[m[1]:]
	}
	result = q.and()
	if len(q.tokens) > 0 {
		panic(fmt.Sprintf("%s: %q is left", expr, q.tokens))
	}
	return result, q.asked
}

func (q *promQL) peek() string {
	if len(q.tokens) == 0 {
		return ""
	}
	return q.tokens[0]
}

func (q *promQL) take(want ...string) string {
	got := q.peek()
	if len(want) > 0 && !slices.Contains(want, got) {
		panic(fmt.Sprintf("got %q; want one of %q", got, want))
	}
	q.tokens = q.tokens[1:]
	return got
}

func (q *promQL) and() series {
	left := q.compare()
	for q.peek() == "and" {
		q.take()
		right := q.compare()
		left = slices.DeleteFunc(left, func(s sample) bool { return right.find(s) == nil })
	}
	return left
}

func (q *promQL) compare() series {
	left := q.product()
	holds, ok := map[string]func(a, b float64) bool{
		">":  func(a, b float64) bool { return a > b },
		"<":  func(a, b float64) bool { return a < b },
		">=": func(a, b float64) bool { return a >= b },
		"==": func(a, b float64) bool { return a == b },
		"!=": func(a, b float64) bool { return a != b },
	}[q.peek()]
	if !ok {
		return left
	}
	q.take()
	limit := q.product()[0].value
	return slices.DeleteFunc(left, func(s sample) bool { return !holds(s.value, limit) })
}

func (q *promQL) product() series {
	left := q.atom()
	for q.peek() == "/" || q.peek() == "*" {
		op := q.take()
		right := q.atom()
		var all series
		for _, a := range left {
			b := right.find(a)
			switch {
			case b == nil:
				continue
			case op == "/":
				all = append(all, sample{a.labels, a.value / b.value})
			default:
				all = append(all, sample{a.labels, a.value * b.value})
			}
		}
		left = all
	}
	return left
}

// find returns the sample with the same labels, without the name of the metric.
func (s series) find(like sample) *sample {
	key := func(l map[string]string) string {
		l = maps.Clone(l)
		delete(l, "__name__")
		return fmt.Sprint(l)
	}
	i := slices.IndexFunc(s, func(x sample) bool { return key(x.labels) == key(like.labels) })
	if i < 0 {
		return nil
	}
	return &s[i]
}

func (q *promQL) atom() series {
	name := q.take()
	if v, err := strconv.ParseFloat(name, 64); err == nil {
		return series{{value: v}}
	}
	fold, aggregates := map[string]func(a, b float64) float64{
		"max": math.Max, "min": math.Min, "sum": func(a, b float64) float64 { return a + b },
	}[name]
	switch {
	case aggregates:
		return q.aggregate(fold)
	case name == "abs":
		q.take("(")
		all := slices.Clone(q.and())
		q.take(")")
		for i := range all {
			all[i].value = math.Abs(all[i].value)
		}
		return all
	case name == "increase":
		return q.increase()
	}
	return q.selected(name, q.matchers(), q.now)
}

func (q *promQL) aggregate(fold func(a, b float64) float64) series {
	var by []string
	q.take("by")
	for q.take("(", ","); ; q.take(",") {
		by = append(by, q.take())
		if q.peek() == ")" {
			break
		}
	}
	q.take(")")
	q.take("(")
	of := q.and()
	q.take(")")
	var all series
	for _, s := range of {
		labels := map[string]string{}
		for _, name := range by {
			if v, ok := s.labels[name]; ok {
				labels[name] = v
			}
		}
		if have := all.find(sample{labels: labels}); have != nil {
			have.value = fold(have.value, s.value)
			continue
		}
		all = append(all, sample{labels, s.value})
	}
	return all
}

// increase needs two scrapes of a series, like Prometheus.
func (q *promQL) increase() (all series) {
	q.take("(")
	name := q.take()
	matchers := q.matchers()
	if span := q.take(); span[0] != '[' {
		panic("increase without a time: " + span)
	}
	q.take(")")
	before := q.selected(name, matchers, q.before)
	for _, s := range q.selected(name, matchers, q.now) {
		if b := before.find(s); b != nil {
			all = append(all, sample{s.labels, s.value - b.value})
		}
	}
	return all
}

type matcher func(labels map[string]string) bool

func (q *promQL) matchers() (all []matcher) {
	if q.peek() != "{" {
		return nil
	}
	for q.take("{"); q.peek() != "}"; {
		label := q.take()
		op := q.take("=", "!=", "=~")
		text, err := strconv.Unquote(q.take())
		if err != nil {
			panic(err)
		}
		if op != "=~" {
			text = regexp.QuoteMeta(text)
		}
		pattern := regexp.MustCompile("^(?:" + text + ")$")
		all = append(all, func(labels map[string]string) bool {
			return pattern.MatchString(labels[label]) == (op != "!=")
		})
		if q.peek() == "," {
			q.take()
		}
	}
	q.take("}")
	return all
}

func (q *promQL) selected(name string, matchers []matcher, from series) series {
	q.asked[name] = true
	return slices.DeleteFunc(slices.Clone(from), func(s sample) bool {
		return s.labels["__name__"] != name ||
			slices.ContainsFunc(matchers, func(m matcher) bool { return !m(s.labels) })
	})
}
