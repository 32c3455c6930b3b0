package login

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/private"
)

// Find returns the file of the saved login for the first of a cluster's addresses that has one. Otherwise it returns
// the file for a new login, or "" without a home directory.
func Find(getenv func(string) string, addrs string) (file string, exists bool) {
	state := stateDir(getenv)
	if state == "" {
		return "", false
	}
	for addr := range strings.SplitSeq(addrs, ",") {
		name := url.QueryEscape(strings.TrimSpace(addr)) // also escapes the colon, which Windows forbids
		path := filepath.Join(state, "tarn", "logins", name+".json")
		if _, err := os.Lstat(path); err == nil {
			return path, true
		}
		file = cmp.Or(file, path)
	}
	return file, false
}

// stateDir returns the directory for a user's state, or "". LOCALAPPDATA precedes HOME, because only some shells of
// Windows set HOME. client/python/tarn/login.py has the same rules.
func stateDir(getenv func(string) string) string {
	if dir := cmp.Or(getenv("XDG_STATE_HOME"), getenv("LOCALAPPDATA")); dir != "" {
		return dir
	}
	if home := getenv("HOME"); home != "" {
		return filepath.Join(home, ".local", "state")
	}
	return ""
}

// load reads the saved login. It refuses a file that another user could have written.
func (c Cluster) load() (l Login, _ error) {
	path, err := private.Resolve(c.File)
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path)
	}
	if err == nil {
		err = json.Unmarshal(text, &l)
	}
	if err != nil {
		return Login{}, fault.Errorf(fault.Unauthenticated, "reading the saved login: %w", err).WithHint("tarn login")
	}
	return l, nil
}

// save replaces the file atomically. The caller holds the lock.
func (c Cluster) save(l Login) error {
	f, err := os.CreateTemp(filepath.Dir(c.File), "new")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(json.NewEncoder(f).Encode(l), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), c.File)
}

func (c Cluster) remove() error { return os.Remove(c.File) }

// locked runs f while no other process changes the file.
func (c Cluster) locked(f func() error) error {
	if _, err := private.Dir(filepath.Dir(c.File)); err != nil {
		return err
	}
	file, err := os.OpenFile(c.File+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	lock, err := private.Lock(file)
	if err != nil {
		return fault.Errorf(fault.Unavailable, "locking %s: %w", file.Name(), err)
	}
	defer lock.Close()
	return f()
}

// SavedAuthorities returns the CA certificates of the saved login.
func (c Cluster) SavedAuthorities() ([]byte, error) {
	l, err := c.load()
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s", fault.FromError(err).Message).
			WithHint("tarn login --ca FILE")
	}
	return []byte(l.CA), nil
}
