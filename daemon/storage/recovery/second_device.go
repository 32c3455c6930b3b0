package recovery

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// retryJournalAfter keeps the commits of a node without a working second device from encoding a checkpoint each.
const retryJournalAfter = time.Second

// journalFailure is the reason why no second device has accepted the last checkpoint.
type journalFailure struct {
	err error
	at  time.Time
}

// journalDisks returns the disks that may take the journal, the best first. There are none unless this node is the only
// voter, and its fastest tier has a disk on another device than the Raft log. A slower tier only replaces such a disk
// while it fails, because the journal would slow all commits down, and keep a hard disk spinning.
func (c *Checkpointer) journalDisks(view *catalog.State) []*tiering.Disk {
	if !slices.ContainsFunc(c.cfg.Disks(), c.cfg.IsSecondDevice) || !c.cfg.Catalog.IsSoleVoter() {
		return nil
	}

	tierOf := func(m *tiering.Disk) int {
		d, _ := view.Topology.Disk(m.ID())
		return slices.Index(disktier.Names, d.Tier)
	}
	staying := slices.DeleteFunc(replica.Staying(view, c.cfg.Disks()), func(m *tiering.Disk) bool {
		d, known := view.Topology.Disk(m.ID())
		return !known || d.State == topology.DiskLost
	})
	slices.SortStableFunc(staying, func(a, b *tiering.Disk) int { return cmp.Compare(tierOf(a), tierOf(b)) })

	var working, troubled []*tiering.Disk
	for _, m := range staying {
		isFirst := len(working)+len(troubled) == 0
		switch {
		case !c.cfg.IsSecondDevice(m):
		case isFirst && tierOf(m) != tierOf(staying[0]):
			return nil
		case cmp.Or(m.Suspect(), m.RecentlyStalled(), m.Slow()) != nil:
			troubled = append(troubled, m)
		default:
			working = append(working, m)
		}
	}
	return append(working, troubled...)
}

// SaveOnSecondDevice returns when a second device has all commands up to an applied index. Usually the journal has
// them. Otherwise it writes a checkpoint, which starts a new journal. See replica.Catalog.UseSecondDevice.
func (c *Checkpointer) SaveOnSecondDevice(index uint64) error {
	if len(c.journalDisks(c.cfg.View())) == 0 {
		return replica.ErrNoSecondDevice
	}
	if c.hasJournaled(index) {
		return nil
	}

	c.saving <- struct{}{}
	defer func() { <-c.saving }()
	if c.hasJournaled(index) {
		return nil
	}
	if f := c.failure.Load(); f != nil && time.Since(f.at) < retryJournalAfter {
		return f.err
	}
	if err := c.save(); err != nil {
		c.failure.Store(&journalFailure{err, time.Now()})
	}
	return c.JournalFailure()
}

func (c *Checkpointer) hasJournaled(index uint64) bool {
	return c.failure.Load() == nil && c.cfg.Catalog.Journaled() >= index
}

// JournalFailure returns an error if this node should copy its commits to a second device, but cannot.
func (c *Checkpointer) JournalFailure() error {
	if f := c.failure.Load(); f != nil && len(c.journalDisks(c.cfg.View())) > 0 {
		return f.err
	}
	return nil
}

// KeepsJournal reports whether this node is the only voter, and has a disk for the journal.
func (c *Checkpointer) KeepsJournal() bool { return len(c.journalDisks(c.cfg.View())) > 0 }

// wakeForJournal wakes and returns the idle candidates if no other has stored the checkpoint of a state.
func (c *Checkpointer) wakeForJournal(view *catalog.State, candidates []*tiering.Disk) (woken []*tiering.Disk) {
	if slices.ContainsFunc(candidates, func(m *tiering.Disk) bool { return c.hasStored(view, m) }) {
		return nil
	}
	for _, m := range candidates {
		if m.IsIdle() {
			m.Wake()
			woken = append(woken, m)
		}
	}
	return woken
}

var errNoCheckpoint = errors.New("no disk on another device than --dir accepts a checkpoint")

// renewJournal starts a journal on the first of the candidates that has stored the checkpoint of a state, and then
// deletes the earlier journals.
func (c *Checkpointer) renewJournal(view *catalog.State, candidates []*tiering.Disk) {
	if len(candidates) == 0 {
		c.failure.Store(nil)
		c.dropJournals(view, nil)
		return
	}
	i := slices.IndexFunc(candidates, func(m *tiering.Disk) bool { return c.hasStored(view, m) })
	if i < 0 {
		c.failure.Store(&journalFailure{errNoCheckpoint, time.Now()})
		return
	}

	history := historyOf(view)
	journal, err := candidates[i].CreateJournal(CheckpointName(view))
	write := func(after uint64, commands []replica.Entry) error {
		record := journalRecord{history: history, after: after, commands: commands}
		return journal.Append(record.encode(c.cfg.Keys))
	}
	if err != nil {
		c.cfg.Logger.Warn("cannot create the catalog's journal", "disk", candidates[i].ID(), "error", err)
		write = nil
	}
	if c.cfg.Catalog.StartJournal(view.Index(), write) {
		c.dropJournals(view, journal)
	}
	c.failure.Store(nil)
}

// dropJournals deletes the journals from the disks that have stored the checkpoint of a state.
func (c *Checkpointer) dropJournals(view *catalog.State, except *tiering.Journal) {
	for _, m := range c.cfg.Disks() {
		if !c.cfg.IsSecondDevice(m) || !c.hasStored(view, m) {
			continue
		}
		if err := m.DropJournals(except); err != nil {
			c.cfg.Logger.Warn("cannot delete an old journal of the catalog", "disk", m.ID(), "error", err)
		}
	}
}

func (c *Checkpointer) hasStored(view *catalog.State, m *tiering.Disk) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.onDisk[m.ID()]
	return last.isStored && last.index == view.Index()
}
