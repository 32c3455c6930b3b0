package auth

import (
	"context"
	"crypto/rand"
	"sync"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/metadata"
)

// Delegates are the callers for whom tarn-sqld works. It names the call in the header
// wire.DelegateHeader, and then may do what the caller of that call may do, until the call ends. So it
// needs no rights of its own.
type Delegates struct {
	mu   sync.Mutex
	byID map[string]Principal
}

// Begin returns the id for a caller, and a function that ends its validity.
func (d *Delegates) Begin(p Principal) (id string, end func()) {
	id = rand.Text()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byID == nil {
		d.byID = map[string]Principal{}
	}
	d.byID[id] = p
	return id, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.byID, id)
	}
}

// caller returns the principal that a call names.
func (d *Delegates) caller(ctx context.Context) (Principal, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range metadata.ValueFromIncomingContext(ctx, wire.DelegateHeader) {
		if p, ok := d.byID[id]; ok {
			return p, nil
		}
	}
	return Principal{}, fault.Errorf(fault.Unauthenticated, "the call belongs to no statement that runs")
}
