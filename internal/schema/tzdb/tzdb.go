// Package tzdb embeds the release of the IANA time zone database that DuckDB has, so that both SQL engines use the same
// rules on every machine. See docs/internals/sql.md#one-dialect, and generate.go for updates.
package tzdb

import (
	_ "embed" // for database
	"strconv"
	"strings"
	"sync"
	"time"
)

// database is an index with one line "NAME START END" for each zone, an empty line, and the TZif files at these
// offsets.
//
//go:embed zones.bin
var database string

// Lookup returns the zone with the given name, ignoring case, or nil. The zone has its IANA name. It is safe for
// concurrent use.
func Lookup(name string) *time.Location {
	if load := loaders()[strings.ToLower(name)]; load != nil {
		return load()
	}
	return nil
}

// loaders maps lower-case names to functions that decode a zone on first use.
var loaders = sync.OnceValue(func() map[string]func() *time.Location {
	index, files, _ := strings.Cut(database, "\n\n")
	byName := map[string]func() *time.Location{}
	for line := range strings.Lines(index) {
		fields := strings.Fields(line)
		start, _ := strconv.Atoi(fields[1])
		end, _ := strconv.Atoi(fields[2])
		byName[strings.ToLower(fields[0])] = sync.OnceValue(func() *time.Location {
			// generate.go has validated the file
			zone, _ := time.LoadLocationFromTZData(fields[0], []byte(files[start:end]))
			return zone
		})
	}

	for alias, name := range aliases {
		byName[alias] = byName[strings.ToLower(name)]
	}
	return byName
})

// aliases are the names that DuckDB has from ICU: Java's abbreviations, and two that IANA has removed.
var aliases = map[string]string{
	"act":                      "Australia/Darwin",
	"aet":                      "Australia/Sydney",
	"agt":                      "America/Argentina/Buenos_Aires",
	"art":                      "Africa/Cairo",
	"ast":                      "America/Anchorage",
	"bet":                      "America/Sao_Paulo",
	"bst":                      "Asia/Dhaka",
	"cat":                      "Africa/Maputo",
	"cnt":                      "America/St_Johns",
	"cst":                      "America/Chicago",
	"ctt":                      "Asia/Shanghai",
	"eat":                      "Africa/Nairobi",
	"ect":                      "Europe/Paris",
	"iet":                      "America/Indiana/Indianapolis",
	"ist":                      "Asia/Kolkata",
	"jst":                      "Asia/Tokyo",
	"mit":                      "Pacific/Apia",
	"net":                      "Asia/Yerevan",
	"nst":                      "Pacific/Auckland",
	"plt":                      "Asia/Karachi",
	"pnt":                      "America/Phoenix",
	"prt":                      "America/Puerto_Rico",
	"pst":                      "America/Los_Angeles",
	"sst":                      "Pacific/Guadalcanal",
	"vst":                      "Asia/Ho_Chi_Minh",
	"canada/east-saskatchewan": "America/Regina",
	"us/pacific-new":           "America/Los_Angeles",
}
