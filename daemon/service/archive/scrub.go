package archive

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Scrub verifies and repairs the archived rows that follow a cursor, in the vaults that this node reaches. The cursor
// has the form VAULT/POSITION, and "" is both the start and the end. Errors appear in the log and in List, because they
// must not fail the backup that has come before.
func (a *Archiver) Scrub(ctx context.Context, cursor string, budgetBytes int64) (next string, readBytes int64) {
	name, after, _ := strings.Cut(cursor, "/")
	for _, v := range a.Engine.Catalog.View().Vaults.All() {
		if v.Name < name {
			continue
		}
		if v.Name > name {
			after = ""
		}
		if readBytes >= budgetBytes {
			return v.Name + "/", readBytes
		}

		done, err := a.scrubVault(ctx, v, after, budgetBytes-readBytes)
		if !fault.IsCode(err, fault.Conflict) && ctx.Err() == nil { // a vault in use has no problem
			a.noteScrub(v.Name, after, err)
		}
		readBytes += done.ReadBytes
		if done.Next != "" {
			return v.Name + "/" + done.Next, readBytes
		}
	}
	return "", readBytes
}

func (a *Archiver) scrubVault(
	ctx context.Context, at vaults.Vault, after string, budgetBytes int64,
) (vault.Scrubbed, error) {
	isReachable, refusal := a.reachesSoon(ctx, at)
	if refusal != "" {
		return vault.Scrubbed{Next: after}, errors.New(refusal)
	}
	if !isReachable {
		return vault.Scrubbed{}, nil
	}
	view := a.Engine.Catalog.View()
	needed := archivedFiles(view, at.Name)
	if len(needed) == 0 { // its lock would only disturb backups
		return vault.Scrubbed{}, nil
	}
	v, leave, err := a.Places.OpenToVerify(ctx, view, at.Name)
	if err != nil {
		return vault.Scrubbed{Next: after}, err
	}
	defer leave()

	done, unread := v.ScrubArchives(ctx, after, budgetBytes)
	if done.Next != "" && !done.HasDamage { // only the end of a pass looks for missing volumes
		return done, unread
	}
	problems, lostCount, err := a.repair(ctx, view, v, at, needed, copiesOf(view, at.Name))
	if len(problems) > 0 {
		a.Logger.Warn("an archive vault is damaged", "vault", at.Name, "problems", len(problems), "first", problems[0])
	}
	if err == nil && lostCount > at.LostFiles { // a write-protected vault has forgotten the damage in other volumes
		err = a.noteLostFiles(ctx, view, at.Name, lostCount)
	}
	return done, cmp.Or(err, unread)
}

// noteScrub keeps the error of a scrub until the vault's next pass begins.
func (a *Archiver) noteScrub(name, after string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if after == "" {
		delete(a.unread, name)
	}
	if err != nil {
		a.unread[name] = "its verification has failed: " + fault.FromError(err).Message
		a.Logger.Warn("an archive vault cannot be verified", "vault", name, "error", err)
	}
}

func (a *Archiver) scrubProblem(name string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unread[name]
}
