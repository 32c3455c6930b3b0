package sim

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// bankPlace is the vault with the bank's backups.
const bankPlace = "/bank"

// startSite starts another cluster, of one node, that reaches the same vaults. It returns nil after a violation.
func (c *cluster) startSite(id string) *cluster {
	cfg := config{
		nodes:     1,
		disks:     1,
		silence:   c.cfg.silence,
		lostAfter: time.Hour,
		scrub:     time.Hour,
		target:    c.cfg.target,
		encrypted: hasEncryptedSite(c.seed),
	}
	site := newCluster(id, c.seed, cfg, c.logger.With("site", id))
	site.ctx = c.ctx
	site.keys.Backup = c.keys.Master
	site.vaults = c.vaults
	if !site.start() {
		c.stopSite(site)
		return nil
	}
	return site
}

// stopSite stops another cluster, and adopts its violations.
func (c *cluster) stopSite(site *cluster) {
	site.nodes[0].stop()
	for _, violation := range site.check.found() {
		c.check.fail("site "+site.id, "%s", violation)
	}
}

func (l *process) backups() *backup.Service {
	return &backup.Service{
		Logger: slog.New(slog.DiscardHandler),
		Engine: l.eng.Load(), Cluster: l.c.id, Now: time.Now, Places: l.place,
		Meter: func(context.Context) (*progress.Meter, func()) { return nil, func() {} },
	}
}

// replicate makes backups until the work ends. One other cluster restores each backup (I22), and a second site follows
// them (I23).
func (b *bankWork) replicate(rng *rand.Rand) {
	restorer := b.c.startSite("restorer")
	if restorer == nil {
		return
	}
	defer b.c.stopSite(restorer)
	standby := b.c.startSite("standby")
	if standby == nil {
		return
	}
	defer b.c.stopSite(standby)

	followed := time.Time{} // the second site has all commits before it
	for ; !b.ended() && !b.c.check.failed(); pause(rng, 20*time.Second) {
		var made wire.CreatedBackup
		r := bank.Read{Source: "backups"}
		if !b.until(rng, func(ctx context.Context, l *process) (err error) {
			r.From = time.Now()
			made, err = l.backups().Create(ctx, wire.CreateBackup{Vault: bankPlace})
			r.To = time.Now()
			return err
		}) {
			return
		}

		b.auditBackup(restorer.nodes[0].running(), made.Name, r)
		if b.follow(rng, standby, followed) {
			followed = r.From
		}
		b.auditStandby(standby.nodes[0].running(), followed)
	}
}

// auditBackup restores the bank's tables from a backup, and checks them as the state of r.
func (b *bankWork) auditBackup(l *process, name string, r bank.Read) {
	suffix := "-" + name
	var err error
	for _, table := range bank.Tables {
		if err == nil {
			_, err = l.backups().Restore(b.c.ctx, wire.RestoreBackup{
				Vault:  bankPlace,
				Backup: name,
				Table:  table,
				As:     table + suffix,
			})
		}
	}
	if err == nil {
		r.State, err = b.c.stateOf(b.c.ctx, l.eng.Load().Readers, l.catalog().View(), suffix)
	}
	if err != nil {
		b.c.check.fail("I22", "restoring backup %s: %v", name, err)
		return
	}
	b.verify("I22", r)
}

// follow advances the second site to the newest backup, and reads it after each change of its catalog. Some steps lose
// the power. It reports whether the step is complete.
func (b *bankWork) follow(rng *rand.Rand, standby *cluster, followed time.Time) bool {
	n := standby.nodes[0]
	l := n.running()
	if rng.IntN(4) == 0 {
		l.power.cutAfter(1 + rng.IntN(300))
	}
	step := make(chan error, 1)
	go func() { step <- followOnce(b.c.ctx, l) }()

	for seen := bankVersions(l.catalog().View()); len(step) == 0; time.Sleep(time.Millisecond) {
		if now := bankVersions(l.catalog().View()); now != seen {
			seen = now
			b.auditStandby(l, followed)
		}
	}

	l.power.cutAfter(-1)
	if !l.power.on() {
		n.crash()
		n.start()
		standby.check.must("restarting", standby.awaitAll(time.Minute))
		return false
	}
	if err := <-step; err != nil {
		b.c.check.fail("I23", "following: %v", err)
	}
	return true
}

func followOnce(ctx context.Context, l *process) error {
	review, err := l.backups().Review(ctx, wire.ReviewBackup{
		RestoreBackup: wire.RestoreBackup{Vault: bankPlace},
		Follow:        true,
	})
	if err == nil {
		_, err = l.backups().Follow(ctx, wire.FollowBackups{Vault: bankPlace, Confirm: review.Digest})
	}
	return err
}

// bankVersions returns the newest version of each table of the bank, or 0 if it does not exist.
func bankVersions(view *catalog.State) (versions [len(bank.Tables)]catalog.Version) {
	for i, name := range bank.Tables {
		if t, err := view.Table(name); err == nil {
			versions[i] = t.Version
		}
	}
	return versions
}

// auditStandby checks the state of the second site. Before its first step it may have no table.
func (b *bankWork) auditStandby(l *process, followed time.Time) {
	if !l.serves() {
		return
	}
	view := l.catalog().View()
	if followed.IsZero() && len(view.Tables()) == 0 {
		return
	}
	state, err := b.c.stateOf(b.c.ctx, l.eng.Load().Readers, view, "")
	switch {
	case !l.power.on():
	case err != nil:
		b.c.check.fail("I23", "reading the second site: %v", err)
	default:
		b.verify("I23", bank.Read{Source: "the second site", From: followed, To: time.Now(), State: state})
	}
}
