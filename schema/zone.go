package schema

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
)

// LoadZone returns the IANA time zone with the given name, which may be in lower or upper case; "" is UTC. As in DuckDB,
// GMT+05:30 is a fixed offset east of UTC. It is safe for concurrent use.
func LoadZone(name string) (*time.Location, error) {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	if at, err := time.Parse(fixedZone, name); err == nil && at.Format(fixedZone) == name && name[4:6] < "16" {
		_, offset := at.Zone()
		return time.FixedZone(name, offset), nil
	}
	for _, spelling := range []string{name, strings.ToUpper(name), titleCase(name)} {
		zone, err := time.LoadLocation(spelling)
		if err == nil && zone != time.Local && spelling != "localtime" && path.Clean("/"+spelling) == "/"+spelling {
			zones.Store(spelling, zone)
			return zone, nil
		}
	}
	return nil, fmt.Errorf("unknown time zone %q", name)
}

// fixedZone is the layout of the name of a fixed offset.
const fixedZone = "GMT-07:00"

// zones caches the results of LoadZone by their exact names.
var zones sync.Map

// titleCase turns america/new_york into America/New_York.
func titleCase(name string) string {
	title := []byte(strings.ToLower(name))
	for i, c := range title {
		if 'a' <= c && c <= 'z' && (i == 0 || strings.IndexByte("/_-", title[i-1]) >= 0) {
			title[i] -= 'a' - 'A'
		}
	}
	return string(title)
}

// CheckZones returns an error if t, or a type nested in it, has a time zone
// that is missing in the time zone database of this machine.
func CheckZones(t arrow.DataType) error {
	switch t := t.(type) {
	case *arrow.TimestampType:
		if _, err := t.GetZone(); err != nil {
			return fmt.Errorf("type %s: time zone %q is unknown on this machine", TypeText(t), t.TimeZone)
		}
	case arrow.NestedType:
		for _, f := range t.Fields() {
			if err := CheckZones(f.Type); err != nil {
				return err
			}
		}
	}
	return nil
}
