package cluster

import (
	"fmt"

	"github.com/tarnlake/tarn/test/kit/testproc"
)

// A recovery may lose the last commits, which the clients would report. So these procedures pause the workload while
// they save the state to which they return. TestBank checks recoveries that lose commits.

// saveState pauses the workload, and stops node 0 with all commits.
func (w *portWorkload) saveState() {
	w.pause()
	w.Nodes[0].Query("SELECT count(*) FROM ledger")
	w.Nodes[0].Stop()
}

// recoverWith kills all nodes, runs a script on the directory of node 0, and lets the other nodes rejoin.
func (w *portWorkload) recoverWith(script string) {
	w.t.Helper()
	for _, n := range w.Nodes {
		n.Kill()
	}
	w.sh(script, w.Nodes[0].Dir)
	w.Nodes[0].Start()
	for _, n := range w.Nodes[1:] {
		w.sh(`tarn recover --rejoin --yes --dir "$1"`, n.Dir)
	}
	testproc.Restart(w.Nodes[1:]...)
	w.resume()
	w.AwaitVoters()
	w.awaitProblem("job_failing", 1)
	w.sh(`tarn webhook list
		eventually tarn webhook skip hooked all`)
}

// writeLaterRows starts node 0, and creates a table that the saved state lacks. The node has a copy of some rows,
// because each is in a segment of its own.
func (w *portWorkload) writeLaterRows() {
	w.Nodes[0].Start()
	w.Nodes[0].Query("CREATE TABLE later PARTITION BY (c0) AS SELECT c0 FROM bulk.t1")
}

func recoverQuorum(w *portWorkload) {
	w.saveState()
	w.recoverWith(`tarn recover --yes --dir "$1"`)
}

func recoverFromDisks(w *portWorkload) {
	w.saveState()
	w.recoverWith(`rm -r "$1/raft"
		tarn recover --from-disks --yes --dir "$1"`)
}

func recoverBeforeEntry(w *portWorkload) {
	w.pause()
	w.Nodes[0].Tarn("token", "revoke", "month3") // writes a checkpoint
	entry := w.lake.Catalog(0).Index() + 1
	w.Nodes[0].Query("CREATE TABLE unwanted (id BIGINT)")
	w.recoverWith(fmt.Sprintf(`tarn recover --before-entry %d --yes --dir "$1"`, entry))
	w.sh(`refuses unwanted tarn table show unwanted`)
}

func recoverFromCheckpoint(w *portWorkload) {
	w.saveState()
	w.sh(`tarn checkpoint export --dir "$1" lake.checkpoint`, w.Nodes[0].Dir)
	w.writeLaterRows()
	w.recoverWith(`tarn recover --from-checkpoint lake.checkpoint --yes --dir "$1"`)
	w.sh(`refuses later tarn query 'SELECT count(*) FROM later'
		prints later tarn recover rows
		tarn recover rows --table later --load
		returns true 'SELECT count(*) > 0 FROM later'
		tarn recover rows --discard --yes`)
}
