package login

import (
	"path/filepath"
	"testing"
)

func TestFind(t *testing.T) {
	const name = "/tarn/logins/%5B%3A%3A1%5D%3A7460.json"
	for want, env := range map[string]map[string]string{
		"":                          {},
		"/home/.local/state" + name: {"HOME": "/home"},
		"/local" + name:             {"HOME": "/home", "LOCALAPPDATA": "/local"},
		"/state" + name:             {"HOME": "/home", "LOCALAPPDATA": "/local", "XDG_STATE_HOME": "/state"},
	} {
		got, exists := Find(func(key string) string { return env[key] }, "[::1]:7460, n2:7460")
		if filepath.ToSlash(got) != want || exists {
			t.Errorf("%v: got %q, %v; want a new file %q", env, got, exists, want)
		}
	}
}
