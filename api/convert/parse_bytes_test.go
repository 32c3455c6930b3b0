package convert

import (
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
)

func TestParseUUID(t *testing.T) {
	const want = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	for text, ok := range map[string]bool{
		want:                                      true,
		"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11":    true,
		"{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}":  true,
		"a0eebc999c0b4ef8bb6d6bb9bd380a11":        true,
		"a0ee-bc99-9c0b-4ef8-bb6d-6bb9-bd38-0a11": true,
		"":                                              false,
		"{}":                                            false,
		"{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1":           false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a112":         false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11-":         false,
		"-a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"a0eeb-c99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"g0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":          false,
		" a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"urn:uuid:a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11": false,
	} {
		id, err := File.parseUUID(text)
		if got := err == nil; got != ok {
			t.Errorf("%q: got %v; want %v", text, got, ok)
		}
		if ok && string(schema.AppendUUID(nil, []byte(id.Text()))) != want {
			t.Errorf("%q: got %x; want %s", text, id.Text(), want)
		}
	}
}
