package index

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"
)

// Zones are the zone maps of some columns of a segment, ascending by field id. They take an eighth of the memory of a
// Go map, which matters because every node holds the zone maps of all segments. In JSON they are an object with field
// ids as keys.
type Zones []FieldZone

// FieldZone is the zone map of a column.
type FieldZone struct {
	Field int32
	Zone
}

// ZonesOf converts a map of zone maps by field id to Zones.
func ZonesOf(zones map[int32]Zone) Zones {
	all := make(Zones, 0, len(zones))
	for field, z := range zones {
		all = append(all, FieldZone{field, z})
	}
	slices.SortFunc(all, func(a, b FieldZone) int { return cmp.Compare(a.Field, b.Field) })
	return all
}

// Of returns the zone map of a column, and false if it is unknown.
func (z Zones) Of(field int32) (Zone, bool) {
	i, ok := slices.BinarySearchFunc(z, field, func(f FieldZone, id int32) int { return cmp.Compare(f.Field, id) })
	if !ok {
		return Zone{}, false
	}
	return z[i].Zone, true
}

// MarshalJSON implements json.Marshaler.
func (z Zones) MarshalJSON() ([]byte, error) {
	keys := make([]string, len(z))
	of := make(map[string]Zone, len(z))
	for i, f := range z {
		keys[i] = strconv.Itoa(int(f.Field))
		of[keys[i]] = f.Zone
	}
	slices.Sort(keys) // as encoding/json orders a map

	b := []byte{'{'}
	for i, key := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '"')
		b = append(b, key...)
		b = append(b, `":`...)
		b = of[key].appendJSON(b)
	}
	return append(b, '}'), nil
}

// appendJSON appends the same JSON that encoding/json produces for a zone map.
func (z Zone) appendJSON(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"rows":`...), z.Rows, 10)
	if z.Nulls != 0 {
		b = strconv.AppendInt(append(b, `,"nulls":`...), z.Nulls, 10)
	}
	b = appendJSONBound(b, `,"min":"`, z.Min)
	b = appendJSONBound(b, `,"max":"`, z.Max)
	if z.MinExact {
		b = append(b, `,"min_exact":true`...)
	}
	if z.MaxExact {
		b = append(b, `,"max_exact":true`...)
	}
	return append(b, '}')
}

// appendJSONBound appends opening, a bound in base64 and the closing quote. An empty bound is omitted.
func appendJSONBound(b []byte, opening string, bound []byte) []byte {
	if len(bound) == 0 {
		return b
	}
	b = append(b, opening...)
	b = base64.StdEncoding.AppendEncode(b, bound)
	return append(b, '"')
}

// UnmarshalJSON implements json.Unmarshaler. Unknown fields are an error. The exact output of MarshalJSON has a fast
// parser, because it dominates commits of thousands of segments; other input goes through encoding/json.
func (z *Zones) UnmarshalJSON(b []byte) error {
	if all, ok := parseZones(b); ok {
		*z = all
		return nil
	}

	var zones map[int32]Zone
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&zones); err != nil {
		return err
	}
	*z = ZonesOf(zones)
	return nil
}

// parseZones is the fast parser for zone maps in exactly the JSON form that MarshalJSON writes. It returns false for
// other input.
func parseZones(b []byte) (Zones, bool) {
	p := zoneParser{b: b}
	all := make(Zones, 0, bytes.Count(b, []byte(`"rows":`)))
	p.take('{')
	for !p.failed && !p.next('}') {
		if len(all) > 0 {
			p.take(',')
		}
		p.take('"')
		id := p.number()
		p.failed = p.failed || int64(int32(id)) != id
		f := FieldZone{Field: int32(id)}
		p.take('"')
		p.take(':')
		p.zone(&f.Zone)
		all = append(all, f)
	}

	byField := func(a, b FieldZone) int { return cmp.Compare(a.Field, b.Field) }
	if !slices.IsSortedFunc(all, byField) {
		slices.SortFunc(all, byField)
	}
	for i := 1; i < len(all); i++ {
		p.failed = p.failed || all[i-1].Field == all[i].Field
	}
	return all, !p.failed && len(p.b) == 0
}

// zoneParser parses zone maps from JSON without spaces and escapes. Once failed is set, its methods do nothing.
type zoneParser struct {
	b      []byte
	failed bool
}

// next consumes c if it is the next byte of the JSON input, and reports whether it was.
func (p *zoneParser) next(c byte) bool {
	if p.failed || len(p.b) == 0 || p.b[0] != c {
		return false
	}
	p.b = p.b[1:]
	return true
}

func (p *zoneParser) take(c byte) { p.failed = p.failed || !p.next(c) }

func (p *zoneParser) word(w string) bool {
	rest, ok := bytes.CutPrefix(p.b, []byte(w))
	if !ok || p.failed {
		return false
	}
	p.b = rest
	return true
}

func (p *zoneParser) number() int64 {
	n := 0
	for n < len(p.b) && (p.b[n] == '-' || ('0' <= p.b[n] && p.b[n] <= '9')) {
		n++
	}
	v, err := strconv.ParseInt(string(p.b[:n]), 10, 64)
	p.failed = p.failed || err != nil || strconv.FormatInt(v, 10) != string(p.b[:n])
	p.b = p.b[n:]
	return v
}

func (p *zoneParser) bytes() []byte {
	end := bytes.IndexByte(p.b, '"')
	if p.failed || end < 0 {
		p.failed = true
		return nil
	}
	out := make([]byte, base64.StdEncoding.DecodedLen(end))
	n, err := base64.StdEncoding.Decode(out, p.b[:end])
	p.failed = err != nil
	p.b = p.b[end+1:]
	return out[:n:n]
}

// zone reads a zone map's JSON object, whose fields must have a fixed order.
func (p *zoneParser) zone(z *Zone) {
	if !p.word(`{"rows":`) {
		p.failed = true
		return
	}
	z.Rows = p.number()
	if p.word(`,"nulls":`) {
		z.Nulls = p.number()
	}
	if p.word(`,"min":"`) {
		z.Min = p.bytes()
	}
	if p.word(`,"max":"`) {
		z.Max = p.bytes()
	}
	z.MinExact = p.word(`,"min_exact":true`)
	z.MaxExact = p.word(`,"max_exact":true`)
	p.take('}')
}
