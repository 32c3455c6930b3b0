package pgfunc

import (
	"math"
	"strconv"
	"strings"
	"time"
)

var monotonicFields = func() map[string]string {
	fields := map[string]string{}
	for _, spellings := range []string{
		"year years y yr yrs", "decade decades dec decs", "century centuries c cent",
		"millennium millennia mil mils", "isoyear", "julian j jd", "epoch",
	} {
		names := strings.Fields(spellings)
		for _, name := range names {
			fields[name] = names[0]
		}
	}
	return fields
}()

// MonotonicField returns the usual name of a field of date_part that grows with time, and "" for other fields. Only
// these differ from DuckDB's, for the years BC and for infinity.
func MonotonicField(spelling string) string { return monotonicFields[strings.ToLower(spelling)] }

// datePart returns a field of any date or timestamp, given DuckDB's result.
func datePart(zone *time.Location, spelling string, v any, native *float64) (*float64, error) {
	field := MonotonicField(spelling)
	f, isFinite := fieldsOf(zone, v)
	if field == "" || f.isInterval {
		return native, nil
	}
	if !isFinite {
		infinity, err := strconv.ParseFloat(textOf(zone, v), 64)
		return &infinity, err
	}

	var result float64
	switch year := f.time.Year(); field {
	case "year":
		result = signedPeriod(year, 1)
	case "century":
		result = signedPeriod(year, 100)
	case "millennium":
		result = signedPeriod(year, 1000)
	case "decade":
		result = math.Floor(float64(year) / 10)
	case "isoyear":
		isoYear, _ := f.time.ISOWeek()
		result = signedPeriod(isoYear, 1)
	default:
		return native, nil
	}
	return &result, nil
}

// signedPeriod numbers the period of some years that contains a year, where 0 is 1 BC. There is no period 0.
func signedPeriod(year, length int) float64 {
	period := math.Ceil(float64(yearOfEra(year)) / float64(length))
	if year < 1 {
		return -period
	}
	return period
}
