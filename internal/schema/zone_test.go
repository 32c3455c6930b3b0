package schema

import (
	"strings"
	"testing"
	_ "time/tzdata"
)

func TestCheckZones(t *testing.T) {
	for text, want := range map[string]string{
		"int64":                      "",
		"timestamp[us]":              "",
		"timestamp[us, UTC]":         "",
		"timestamp[ns, Europe/Rome]": "",
		"timestamp[s, -05:30]":       "",
		"timestamp[us, Mars/X]":      "Mars/X",
		"map<string, list<struct<a: timestamp[us, Mars/X]>>>": "Mars/X",
	} {
		typ, err := ParseType(text)
		if err != nil {
			t.Fatal(err)
		}
		err = CheckZones(typ)
		if got := err != nil && strings.Contains(err.Error(), want); got != (want != "") {
			t.Errorf("%s: got %v; want %q", text, err, want)
		}
	}
}

func TestLoadZone(t *testing.T) {
	for name, want := range map[string]string{
		"":                       "UTC",
		"utc":                    "UTC",
		"america/PORT-AU-prince": "America/Port-au-Prince",
		"pst":                    "America/Los_Angeles",
		"GMT+05:30":              "GMT+05:30",
		"posix/Europe/Berlin":    "",
		"right/UTC":              "",
		"Local":                  "",
		"localtime":              "",
		"Europe//Berlin":         "",
		"Europe":                 "",
	} {
		zone, err := LoadZone(name)
		if (err != nil) != (want == "") || (err == nil && zone.String() != want) {
			t.Errorf("%q: got %v, %v; want %q", name, zone, err, want)
		}
	}
}
