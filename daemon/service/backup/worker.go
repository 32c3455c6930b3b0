package backup

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
)

// workerTag begins the message to a worker. A workerRequest follows as JSON.
const workerTag = 'R'

// workerRequest asks another node to run a batch, or, without one, what it can contribute to a restore.
type workerRequest struct {
	Vault  string `json:"vault"`
	Backup string `json:"backup"`
	Run    string `json:"run"` // see catalog.Restore
	Batch  *batch `json:"batch,omitempty"`

	Needed tiering.Room `json:"needed,omitzero"` // see tiering.Disk.Room
}

type workerAnswer struct {
	Room      map[string]tiering.Room `json:"room,omitempty"` // by disk; set even if the vault is out of reach
	ReadBytes int64                   `json:"read_bytes,omitempty"`
	Err       *fault.Error            `json:"error,omitempty"`
}

// worker runs the batches of the restores that other nodes coordinate. It is safe for concurrent use.
type worker struct {
	engine *engine.Engine
	places vaultcopy.Places

	mu     sync.Mutex
	vaults map[string]*idleVault // by run, because the first read of a vault loads its index
}

type idleVault struct{ *vault.Vault }

// keepVaultFor is how long a worker keeps a vault after a request.
const keepVaultFor = time.Minute

// ServeRestores lets a node take part in the restores that other nodes coordinate.
func ServeRestores(e *engine.Engine, places vaultcopy.Places) {
	w := &worker{engine: e, places: places, vaults: map[string]*idleVault{}}
	e.HandleForwarded(workerTag, w.receive)
}

func (w *worker) receive(ctx context.Context, message []byte) ([]byte, error) {
	var req workerRequest
	if err := json.Unmarshal(message[1:], &req); err != nil {
		return nil, err
	}
	answer, err := w.serve(auth.AsNode(ctx), req)
	if err != nil {
		answer.Err = fault.FromError(err)
	}
	return json.Marshal(answer)
}

func (w *worker) serve(ctx context.Context, req workerRequest) (answer workerAnswer, _ error) {
	if req.Batch == nil {
		answer.Room = roomOf(w.engine, req.Needed)
		_, err := w.open(ctx, req)
		return answer, err
	}

	v, err := w.take(ctx, req)
	if err != nil {
		return answer, err
	}
	defer w.keep(req.Run, v)
	answer.ReadBytes, err = req.Batch.run(ctx, w.engine, v)
	return answer, err
}

// open opens a vault without a lock, which is the coordinator's concern. On this node, its path may be another vault.
func (w *worker) open(ctx context.Context, req workerRequest) (*vault.Vault, error) {
	v, err := w.places.Read(ctx, w.engine.Catalog.View(), req.Vault)
	if err != nil {
		return nil, err
	}
	names, err := Names(v)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(names, req.Backup) {
		return nil, fault.Errorf(fault.InvalidArgument, "the vault has no backup %q", req.Backup)
	}
	return v, nil
}

// take returns the vault that the previous batch of a run has kept, or opens it.
func (w *worker) take(ctx context.Context, req workerRequest) (*vault.Vault, error) {
	w.mu.Lock()
	idle := w.vaults[req.Run]
	delete(w.vaults, req.Run)
	w.mu.Unlock()
	if idle != nil {
		return idle.Vault, nil
	}
	return w.open(context.WithoutCancel(ctx), req)
}

func (w *worker) keep(run string, v *vault.Vault) {
	idle := &idleVault{v}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.vaults[run] = idle
	time.AfterFunc(keepVaultFor, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.vaults[run] == idle {
			delete(w.vaults, run)
		}
	})
}

// roomOf returns tiering.Disk.Room for the disks of this node. A disk that fails has none.
func roomOf(e *engine.Engine, needed tiering.Room) map[string]tiering.Room {
	room := map[string]tiering.Room{}
	for _, d := range e.Shards.LocalDisks() {
		room[d.ID()], _ = d.Room(needed)
	}
	return room
}

// The time limits for a worker's answers.
const (
	probeTimeout = 10 * time.Second
	batchTimeout = time.Hour
)

// ask sends a request to the worker of another node. It gives up when that node is declared down.
func ask(ctx context.Context, e *engine.Engine, node string, req workerRequest) (answer workerAnswer, _ error) {
	message, err := json.Marshal(req)
	if err != nil {
		return answer, err
	}
	timeout := batchTimeout
	if req.Batch == nil {
		timeout = probeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	go func() {
		defer cancel()
		awaitState(ctx, e, func(view *catalog.State) bool {
			n, exists := view.Topology.Node(node)
			return !exists || n.State != topology.NodeUp
		})
	}()

	text, err := e.Ingester().Forward(ctx, node, append([]byte{workerTag}, message...))
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return answer, err
	}
	if answer.Err != nil {
		return answer, answer.Err
	}
	return answer, nil
}

// awaitState returns when a condition holds for the catalog, or when ctx ends.
func awaitState(ctx context.Context, e *engine.Engine, holds func(*catalog.State) bool) {
	for ctx.Err() == nil {
		changed := e.Catalog.Changed()
		if holds(e.Catalog.View()) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
