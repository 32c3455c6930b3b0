package policy

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// The grammar, with case-insensitive keywords:
//
//	policy   = clause { ";" clause }
//	clause   = steps | keep | "delete" "after" age | "by" column
//	steps    = step { "," step }
//	step     = [ "then" ] ( tier [ "for" age | "until" age ] | "vault" name { "and" name } )
//	keep     = "keep" tier "while" "read" "more" "than" number "times" "a" unit
//	age      = number unit
//	unit     = "hour" | "day" | "week" | "month" | "year", or another spelling of package span
//
// "for" counts from the end of the step before, and "until" from the time of the row.

// Example is a policy that is valid for any table with a time column. A keep clause would require a partitioned table.
const Example = "hot for 30 days, warm until 1 year, then cold; delete after 10 years"

// MaxBytes is the maximum length of a policy's text.
const MaxBytes = 2000

// maxReads is the largest N in a policy's "keep TIER while read more than N times" clause.
const maxReads = 1_000_000_000

// maxAge is the longest age that a time.Duration can have, in whole years.
const maxAge = 290 * Year

var units = []struct {
	name   string
	length time.Duration
}{{"year", Year}, {"month", Month}, {"week", Week}, {"day", Day}, {"hour", time.Hour}}

func unitOf(length time.Duration) string {
	for _, u := range units {
		if u.length == length {
			return u.name
		}
	}
	return length.String()
}

// Slower reports whether tier a is slower than tier b.
func Slower(a, b string) bool {
	return slices.Index(disktier.Names, a) > slices.Index(disktier.Names, b)
}

// Parse parses a policy. Errors have the code InvalidArgument, and give the line and column.
func Parse(text string) (_ *Policy, err error) {
	if len(text) > MaxBytes {
		return nil, fault.Errorf(fault.InvalidArgument, "the policy has %d bytes; the limit is %d", len(text), MaxBytes)
	}

	r := &policyParser{text: text, policy: &Policy{}}
	defer recoverParseError(&err)

	r.next()
	for {
		r.clause()
		if r.word == "" {
			break
		}
		r.expect(";")
		if r.word == "" { // trailing semicolon
			break
		}
	}
	if len(r.policy.Steps) == 0 {
		r.fail("the policy names no tier")
	}
	return r.policy, nil
}

// recoverParseError, when deferred, turns the panic of policyParser.fail into an error. Any other panic is a bug.
func recoverParseError(err *error) {
	switch p := recover().(type) {
	case nil:
	case *fault.Error:
		*err = p
	default:
		panic(p)
	}
}

// policyParser is the policy parser. It aborts by panicking with a *fault.Error.
type policyParser struct {
	text   string
	at     int    // start offset of word
	end    int    // end offset of word
	word   string // the current word in lower case, a symbol, or "" at the end
	policy *Policy
}

// next advances the parser to the next token: a word, number, symbol or double-quoted name.
func (r *policyParser) next() {
	r.at = r.end
	for r.at < len(r.text) && strings.ContainsRune(" \t\r\n", rune(r.text[r.at])) {
		r.at++
	}

	rest := r.text[r.at:]
	n := strings.IndexFunc(rest, endsWord)
	switch {
	case rest == "":
		n = 0
	case rest[0] == '"':
		n = quotedLength(rest)
		if n == 0 {
			r.fail("unterminated quoted name")
		}
	case n < 0:
		n = len(rest)
	case n == 0:
		n = 1
	}
	r.end = r.at + n
	r.word = strings.ToLower(r.text[r.at:r.end])
}

// endsWord reports whether c cannot be part of a keyword, a number or an unquoted name. As in SQL, only ASCII can
// end one: replicas parse and store policies, and Go's tables of letters differ between its releases.
func endsWord(c rune) bool {
	return c <= unicode.MaxASCII && !unicode.IsLetter(c) && !unicode.IsDigit(c) && c != '_' && c != '.'
}

// fail ends the parse with an error about the current word.
func (r *policyParser) fail(format string, args ...any) {
	before := r.text[:r.at]
	line := strings.Count(before, "\n") + 1
	lineStart := strings.LastIndexByte(before, '\n') + 1
	column := len([]rune(before[lineStart:])) + 1

	message := fmt.Sprintf(format, args...)
	err := fault.Errorf(fault.InvalidArgument, "policy, line %d, column %d: %s", line, column, message)
	panic(err.WithHint("for example: %s", Example))
}

func (r *policyParser) found() string {
	if r.word == "" {
		return "the end"
	}
	return strconv.Quote(r.text[r.at:r.end])
}

func (r *policyParser) expect(words ...string) {
	for _, w := range words {
		if r.word != w {
			r.fail("expected %q, found %s", w, r.found())
		}
		r.next()
	}
}

func (r *policyParser) accept(word string) bool {
	if r.word != word {
		return false
	}
	r.next()
	return true
}

func (r *policyParser) clause() {
	p := r.policy
	switch {
	case r.accept("keep"):
		r.keep()
	case r.accept("delete"):
		r.expect("after")
		if p.Delete > 0 {
			r.fail("duplicate delete clause")
		}
		p.Delete = r.age()
	case r.accept("by"):
		p.By = r.name()
	default:
		if len(p.Steps) > 0 {
			r.fail("expected keep, delete or by, found %s", r.found())
		}
		r.parseStep()
		for r.accept(",") {
			r.parseStep()
		}
		if last := p.Steps[len(p.Steps)-1]; last.Until > 0 && p.Vaults == nil {
			r.fail("the policy does not say where rows go after %s: add \", then cold\"", Text(last.Until))
		}
	}
}

// parseStep parses one tier and its age limit.
func (r *policyParser) parseStep() {
	p := r.policy
	if p.Vaults != nil {
		r.fail("a vault must be the last step")
	}
	before := time.Duration(0)
	if n := len(p.Steps); n > 0 {
		before = p.Steps[n-1].Until
		if before == 0 {
			r.fail("rows never leave %s, because it has no age limit: add one, such as \"for 30 days\"",
				p.Steps[n-1].Tier)
		}
	}

	r.accept("then")
	if len(p.Steps) > 0 && r.accept("vault") {
		r.vaults()
		return
	}
	s := Step{Tier: r.tier()}
	if n := len(p.Steps); n > 0 && !Slower(s.Tier, p.Steps[n-1].Tier) {
		r.fail("%s comes after %s, but it is not slower", s.Tier, p.Steps[n-1].Tier)
	}
	switch {
	case r.accept("for"):
		age := r.age()
		if age > maxAge-before {
			r.fail("rows would leave %s after more than %s", s.Tier, Text(maxAge))
		}
		s.Until = before + age
	case r.accept("until"):
		s.Until = r.age()
	}
	if s.Until > 0 && s.Until <= before {
		r.fail("rows would leave %s before they arrive there", s.Tier)
	}
	p.Steps = append(p.Steps, s)
}

// vaults parses a policy's list of vault names, joined by "and".
func (r *policyParser) vaults() {
	for {
		name := r.name()
		if slices.Contains(r.policy.Vaults, name) {
			r.fail("vault %s is named twice", name)
		}
		r.policy.Vaults = append(r.policy.Vaults, name)
		if !r.accept("and") {
			return
		}
	}
}

func (r *policyParser) keep() {
	k := Keep{Tier: r.tier()}
	if slices.ContainsFunc(r.policy.Keep, func(other Keep) bool { return other.Tier == k.Tier }) {
		r.fail("duplicate keep clause for %s", k.Tier)
	}
	r.expect("while", "read", "more", "than")
	k.Reads = r.number()
	if k.Reads > maxReads || k.Reads != math.Trunc(k.Reads) {
		r.fail("the number of reads must be a whole number of at most %d", maxReads)
	}
	r.expect("times")
	if !r.accept("an") {
		r.expect("a")
	}
	k.Per = r.unit()
	r.policy.Keep = append(r.policy.Keep, k)
}

func (r *policyParser) tier() string {
	tier := r.word
	if !slices.Contains(disktier.Names, tier) {
		r.fail("expected a tier (%s), found %s", strings.Join(disktier.Names, ", "), r.found())
	}
	r.next()
	return tier
}

// age parses a duration such as 30d or 6 months. It refuses minutes, because the author of "delete after 120m" may mean
// months.
func (r *policyParser) age() time.Duration {
	number := strings.TrimRightFunc(r.text[r.at:r.end], unicode.IsLetter)
	if number == "" {
		r.fail("expected a number, found %s", r.found())
	}
	r.end = r.at + len(number) // the unit is the next word, also without a space
	r.next()
	length := lengthOf(number + " " + r.word).Round(time.Hour)
	r.unit()
	if length < time.Hour || length > maxAge {
		r.fail("an age must be between 1 hour and %s, and a fraction of a year must be whole months", Text(maxAge))
	}
	return length
}

// lengthOf returns the length of a duration with fixed months and years, or 0 if it is invalid.
func lengthOf(text string) time.Duration {
	age, err := span.ParseAge(text)
	if err != nil {
		return 0
	}
	months := time.Duration(age.Months)
	return months/12*Year + months%12*Month + age.Rest
}

func (r *policyParser) number() float64 {
	n, err := strconv.ParseFloat(r.word, 64)
	if err != nil || n < 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		r.fail("expected a number, found %s", r.found())
	}
	r.next()
	return n
}

func (r *policyParser) unit() time.Duration {
	length := lengthOf("1 " + r.word)
	for _, u := range units {
		if u.length == length {
			r.next()
			return u.length
		}
	}
	r.fail("expected hours, days, weeks, months or years, found %s", r.found())
	return 0
}

// name parses a column or vault name, which may be in double quotes.
func (r *policyParser) name() string {
	name := r.text[r.at:r.end]
	if name == "" || name == ";" {
		r.fail("expected a name, found %s", r.found())
	}
	r.next()
	if name[0] == '"' {
		return strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
	}
	return name
}

// quotedLength returns the length of the double-quoted name at the start of text, or 0 if it is unterminated. A doubled
// quote is an escaped quote.
func quotedLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] != '"':
		case i+1 < len(text) && text[i+1] == '"':
			i++
		default:
			return i + 1
		}
	}
	return 0
}

func eachQuoted(names []string) []string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = quoteName(name)
	}
	return out
}

// quoteName quotes a column or vault name if the parser requires it.
func quoteName(name string) string {
	if name != "" && !strings.ContainsFunc(name, endsWord) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
