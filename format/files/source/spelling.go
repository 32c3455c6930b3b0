package source

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// columnSpelling reads the values of a file's column in its notation. It records whether one of them has a
// non-canonical form, such as 17850.0 or 31.12.2024.
type columnSpelling struct {
	notation
	column       string
	isDeclared   bool
	isInferred   bool // neither is set if the column is unknown
	noncanonical bool

	// learn, if not nil, completes the notation. It is called only for a value that needs it, because it reads the
	// sample again.
	learn func()
}

// appender returns the appender for a scalar type. s may be nil.
func (s *columnSpelling) appender(b array.Builder) cellAppender {
	t := b.Type()
	if t.ID() == arrow.STRING || t.ID() == arrow.BINARY || schema.IsJSON(t) {
		return convert.Load.Appender(b)
	}
	if s == nil {
		s = &columnSpelling{}
	}

	parse := convert.Load.Parser(s.parsedAs(t))
	write := convert.WriterOf(b)
	readsCanonical := s.readsCanonical(t)
	return func(text []byte) error {
		v, err := parse(stringView(text))
		if err != nil || !readsCanonical {
			v, err = s.parseRespelled(stringView(text), t, parse)
		}
		if err != nil {
			b.AppendNull()
			return convert.Misfit(stringView(text), t, err)
		}
		write(v)
		return nil
	}
}

// adopt completes the notation after some values were read. It cannot become one with decimal commas, because an
// earlier 1.500 would have been misread.
func (s *columnSpelling) adopt(n notation) {
	s.order = cmp.Or(s.order, n.order)
	if s.decimal == 0 && n.decimal == '.' {
		s.decimal = '.'
	}
}

// readsCanonical reports whether each canonical spelling of a type has its usual meaning.
func (s *columnSpelling) readsCanonical(t arrow.DataType) bool {
	if isCalendar(t) {
		return s.layout == ""
	}
	return !convert.IsNumber(t) || (s.decimal != ',' && !s.isPointUnsure && !s.hasCells)
}

func isCalendar(t arrow.DataType) bool { return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP }

// parsedAs returns the type whose parser reads the column. That of a zone other than UTC refuses a time without an
// offset, which a column that was inferred from times with offsets must not take for UTC.
func (s *columnSpelling) parsedAs(t arrow.DataType) arrow.DataType {
	if !schema.IsZoned(t) || (!s.isInferred && s.zone == "") {
		return t
	}
	return &arrow.TimestampType{Unit: t.(*arrow.TimestampType).Unit, TimeZone: "+01:00"}
}

func (s *columnSpelling) parseRespelled(text string, t arrow.DataType, parse convert.Parser) (convert.Value, error) {
	canonical, err := s.respellAs(strings.TrimSpace(text), t)
	if err != nil && s.learn != nil {
		s.learn()
		s.learn = nil
		canonical, err = s.respellAs(strings.TrimSpace(text), t)
	}
	if err != nil {
		return convert.Value{}, err
	}
	v, err := parse(canonical)
	s.noncanonical = s.noncanonical || (err == nil && canonical != text)
	return v, err
}

var boolWords = map[string]bool{
	"t": true, "y": true, "yes": true, "on": true, "1": true,
	"f": false, "n": false, "no": false, "off": false, "0": false,
}

// respellAs returns the canonical spelling of a value of type t, or else text itself.
func (s *columnSpelling) respellAs(text string, t arrow.DataType) (string, error) {
	switch {
	case convert.IsNumber(t):
		number, err := s.respellNumber(text)
		digits := ungrouped(strings.TrimPrefix(text, "-"))
		mayBeWhole := s.isPointUnsure && strings.HasSuffix(text, "000") // 1,000 may be 1
		if err != nil && s.isDeclared && arrow.IsInteger(t.ID()) && s.decimal == 0 && digits != "" && !mayBeWhole {
			return text[:strings.IndexAny(text, digitSet)] + digits, nil
		}
		return number, err
	case isCalendar(t):
		return s.respellCalendar(text, t)
	case t.ID() == arrow.BOOL:
		if v, ok := boolWords[strings.ToLower(text)]; ok {
			return strconv.FormatBool(v), nil
		}
	case t.ID() == arrow.TIME32, t.ID() == arrow.TIME64:
		if clock := respellClock(text); clock != "" {
			return clock, nil
		}
	}
	return text, nil
}

func (s *columnSpelling) respellCalendar(text string, t arrow.DataType) (string, error) {
	const compactDate = "20060102"
	canonical, err := s.respellTime(text)
	if t.ID() == arrow.DATE32 && s.isDeclared && len(canonical) == len(compactDate) {
		if day, err := time.Parse(compactDate, canonical); err == nil {
			return day.Format(time.DateOnly), nil
		}
	}
	if err != nil || s.zone == "" || !schema.IsZoned(t) {
		return canonical, err
	}

	switch scanned, err := convert.File.ScanDateTime(canonical); {
	case err != nil, scanned.HasZone(), scanned.Infinity != 0:
		return canonical, nil
	case !scanned.HasClock:
		canonical += " 00:00"
	}
	return canonical + " " + s.zone, nil
}

// decides reports whether the options for dates and zones make a text a value of the date or timestamp type t.
func (n notation) decides(text []byte, t arrow.DataType) bool {
	if n.layout == "" && n.zone == "" {
		return false
	}
	s := columnSpelling{notation: n, isInferred: true}
	_, err := s.parseRespelled(stringView(text), t, convert.Load.Parser(s.parsedAs(t)))
	return err == nil
}

// noting wraps an integer column's parser, to record whether the file spells any value in a non-canonical form, such as
// 17850.0 or -0. s may be nil.
func (s *columnSpelling) noting(add cellAppender) cellAppender {
	if s == nil {
		return add
	}
	return func(text []byte) error {
		if err := add(text); err != nil {
			return err
		}
		unsigned := bytes.TrimPrefix(text, []byte("-"))
		if digits(unsigned) < len(unsigned) || string(text) == "-0" {
			s.noncanonical = true
		}
		return nil
	}
}
