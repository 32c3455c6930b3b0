package duck

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

// accepted remembers the statements that have passed Conn.check, which takes more than a millisecond. The zero value is ready for
// use. It is safe for concurrent use.
type accepted struct {
	mu   sync.Mutex
	keys map[checkKey]bool
}

// checkKey is a hash of all inputs of Conn.check: the text, and the objects that the connection has defined.
type checkKey [sha256.Size]byte

const maxAccepted = 4096

func (c *Conn) checkKey(text string) checkKey {
	var defined []string
	for o := range c.defined {
		defined = append(defined, string(o.kind)+" "+o.name)
	}
	slices.Sort(defined)
	return sha256.Sum256(fmt.Appendf(nil, "%q%s", defined, text))
}

func (a *accepted) has(key checkKey) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.keys[key]
}

// add remembers a statement. A full set starts again.
func (a *accepted) add(key checkKey) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.keys == nil || len(a.keys) == maxAccepted {
		a.keys = map[checkKey]bool{}
	}
	a.keys[key] = true
}
