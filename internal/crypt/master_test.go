package crypt

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

func TestRing(t *testing.T) {
	old := NewMasterKey()
	next := NewMasterKey()
	first := must(Ring{Cluster: "c"}.Rotate(t.Context(), old, nil))
	keys := must(first.Unwrap(t.Context(), Masters{nil, next, old}))
	second := must(first.Rotate(t.Context(), Masters{next, old}, keys))
	if second.Revision != 2 || !second.Covers(first) || first.Covers(second) || first.Has(second.Newest) {
		t.Errorf("%+v follows %+v", second, first)
	}
	if got := must(second.Unwrap(t.Context(), next)); !bytes.Equal(got[first.Newest], keys[first.Newest]) {
		t.Error("the rotation has changed a key")
	}
	if _, err := second.Unwrap(t.Context(), old); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("with the previous master key: %v", err)
	}

	forged := second
	forged.Newest = first.Newest
	if _, err := forged.Unwrap(t.Context(), next); !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("with the previous lake key as the newest: %v", err)
	}

	text := second.Encode()
	for i := range text {
		text[i] ^= 2
		if got, err := DecodeRing(text); err == nil && got.checksum() != second.checksum() {
			t.Fatalf("byte %d changed: %+v", i, got)
		}
		text[i] ^= 2
	}
}

func TestMasterSources(t *testing.T) {
	dir := t.TempDir()
	key := NewMasterKey()
	file := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil || os.Chmod(path, mode) != nil {
			t.Fatal(err)
		}
		return path
	}
	sealed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"errors":["Vault is sealed"]}`, http.StatusServiceUnavailable)
	}))
	defer sealed.Close()

	type env = map[string]string
	for _, c := range []struct {
		source string
		env    env
		want   string // in the error
	}{
		{file("good", "# lake\n\n"+key.Line()+NewMasterKey().Line(), 0o640), nil, ""},
		{"credential:good", env{"CREDENTIALS_DIRECTORY": dir}, ""},
		{"credential:good", nil, "CREDENTIALS_DIRECTORY"},
		{file("public", key.Line(), 0o644), nil, "world access"},
		{file("short", key.Line()[:60], 0o600), nil, "line 1"},
		{file("empty", "", 0o600), nil, "no line"},
		{dir, nil, "regular file"},
		{filepath.Join(dir, "missing"), nil, "no such file"},
		{key.Line(), nil, "instead of its source"},
		{"transit:tarn", nil, "mount"},
		{"transit:transit/tarn", env{"VAULT_ADDR": "http://vault.example.com"}, "https://"},
		{"transit:transit/tarn", env{"VAULT_ADDR": sealed.URL}, "Vault is sealed"},
	} {
		var name string
		master, err := ParseMaster(c.source, func(name string) string { return c.env[name] })
		if err == nil {
			name, err = CurrentMaster(t.Context(), master)
		}
		switch {
		case c.want == "" && (err != nil || name != Fingerprint(key.Proof())):
			t.Errorf("%s: master key %s, %v; want the first key", c.source, name, err)
		case c.want != "" &&
			(err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), key.Line()[20:40])):
			t.Errorf("%s: %v; want %q, and no key", c.source, err, c.want)
		}
	}
}
