package convert

import (
	"strings"
	"time"
)

// DateOrder is the order of the fields in a date such as 01/02/03, as in PostgreSQL's setting DateStyle. Only the
// dialect PostgreSQL has such dates, and the zero DateOrder refuses them.
type DateOrder string

// The orders.
const (
	MDY DateOrder = "MDY"
	DMY DateOrder = "DMY"
	YMD DateOrder = "YMD"
)

// dateField is a number in a date, or the name of a month.
type dateField struct {
	value  int64
	digits int // 0 for a name
}

func (f dateField) isName() bool { return f.digits == 0 }
func (f dateField) isLong() bool { return f.digits > 2 }

// scanPostgresDate reads these forms of a date, as DecodeDate does in PostgreSQL:
//
//	1999-1-8    19990108    1/8/99    08.01.1999    08-Jan-1999    January 8, 1999
func (s *timeScanner) scanPostgresDate() (year, month, day int64) {
	first := s.scanDateField()
	isDateEnd := s.atEnd() || s.peek() == ' ' || s.peek() == 'T'
	if first.digits == len("yyyymmdd") && isDateEnd {
		year = first.value / 10_000
		s.require(year > 0)
		return year, first.value / 100 % 100, first.value % 100
	}

	separator := s.peek()
	s.require(strings.IndexByte("-/. ", separator) >= 0 && s.accept(separator))
	second := s.scanDateField()
	if separator == ' ' {
		s.accept(',')
	}
	s.require(s.accept(separator))
	third := s.scanDateField()

	y, m, d := s.order.arrange(first, second, third)
	s.require(!y.isName() && !d.isName() && !m.isLong() && !d.isLong())
	s.require(separator != ' ' || y.digits <= 4) // a longer number would be a whole date
	year = y.value
	if !y.isLong() {
		s.hasShortYear = true
		year = 1970 + (year+30)%100
	}
	s.require(0 < year && year < 1e8)
	return year, m.value, d.value
}

func (s *timeScanner) scanDateField() dateField {
	if isLetter(s.peek()) {
		for month := time.January; month <= time.December; month++ {
			if s.acceptWord(month.String()) || s.acceptWord(month.String()[:3]) {
				return dateField{value: int64(month)}
			}
		}
	}
	value, digits := s.number(int64Digits)
	s.require(digits > 0)
	return dateField{value, digits}
}

// arrange tells the fields of a date apart. It returns zero fields if that is impossible.
func (o DateOrder) arrange(a, b, c dateField) (year, month, day dateField) {
	isYearLast := c.isLong() || o == MDY || o == DMY
	switch {
	case a.isLong():
		return a, b, c
	case a.isName() && isYearLast:
		return c, a, b
	case b.isName() && isYearLast, o == DMY:
		return c, b, a
	case o == MDY:
		return c, a, b
	case o == YMD:
		return a, b, c
	}
	return dateField{}, dateField{}, dateField{}
}
