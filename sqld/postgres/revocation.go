package postgres

import (
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The node cancels a running scan after a revocation. But a cursor or suspended portal may have rows that are already sorted or
// buffered, so its reads are checked again before it continues.

// authorizationTime is the time for which a portal's authorization is valid.
const authorizationTime = 500 * time.Millisecond

// authorization is the state of a started portal's privilege checks.
type authorization struct {
	at         time.Time
	isRecorded bool
	reads      []wire.Read
}

// recordReads stores the tables and views of a portal that may pause, with the user's access to them.
func (p *portal) recordReads() error {
	rows, fromNode := p.rows.source.(*nodeRows)
	if !fromNode || p.authorization.isRecorded {
		return nil
	}
	var names wire.FindTables
	for _, t := range syntax.First(rows.statement.SQL).Tables() {
		names.Names = append(names.Names, wire.JoinName(t.Schema, t.Name))
	}
	ctx := p.ctx
	inTransaction := !p.hold && p.session.tx.node != nil
	if inTransaction {
		ctx = p.session.tx.node.In(ctx)
	}
	found, err := client.Call(ctx, p.session.node, wire.ActionReads, names)
	if err == nil && !inTransaction && !found.IsAdmin && p.job.changes == "" { // found omits tables revoked during query start
		_, err = p.session.node.Schema(ctx, rows.statement)
	}
	p.authorization.reads = found.Reads
	p.authorization.isRecorded = err == nil
	return err
}

// reauthorize rejects further rows of a portal whose user has lost access. The check runs outside the transaction, on the newest state.
func (p *portal) reauthorize() error {
	if p.rows == nil {
		return nil
	}
	if from, isFetch := p.rows.source.(*fetched); isFetch { // it may have buffered rows of its cursor
		return from.cursor.reauthorize()
	}
	a := &p.authorization
	if len(a.reads) == 0 || p.ended || time.Since(a.at) < authorizationTime {
		return nil
	}
	now := time.Now()
	err := client.Do(p.ctx, p.session.node, wire.ActionCheckReads, wire.ReadList{Reads: a.reads})
	if err == nil {
		a.at = now
	}
	return err
}

// restartIfStale discards a query that Describe has started, if the client has waited before its Execute. No row has been sent.
func (p *portal) restartIfStale() {
	if p.rows == nil || p.ended || p.authorization.isRecorded || p.job.changes != "" || time.Since(p.authorization.at) < authorizationTime {
		return
	}
	if _, fromNode := p.rows.source.(*nodeRows); fromNode {
		p.expected, _ = typesOf(p.rows.Schema()) // describe has accepted them
		p.rows.Close()
		p.rows = nil
	}
}
