package backup

import (
	"cmp"
	"context"
	"errors"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
)

// Resume resumes the restored objects that a request selects. An object that cannot be resumed is listed with the
// reason, and does not stop the others.
func (s *Service) Resume(ctx context.Context, req wire.ResumeRestored) (done wire.Resumed, _ error) {
	if err := checkNoTransaction(ctx); err != nil {
		return done, err
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}

	var selected []wire.NotRestored
	matches := func(wanted, value string) bool { return wanted == "" || wanted == value }
	for _, o := range catalog.SuspendedByRestore(view) {
		if matches(req.Kind, o.Kind) && matches(req.Name, o.Name) && matches(req.Table, o.Table) {
			selected = append(selected, o)
		}
	}
	if len(selected) == 0 && cmp.Or(req.Kind, req.Name, req.Table) != "" {
		return done, fault.Errorf(fault.InvalidArgument, "no suspended object has this kind, name and table").
			WithHint("tarn backup resume --dry-run")
	}
	if req.DryRun {
		return wire.Resumed{Left: selected}, nil
	}

	for _, o := range selected {
		resumed, err := s.resume(ctx, o.ObjectSummary)
		if err == nil {
			done.Resumed = append(done.Resumed, resumed)
			continue
		}
		o.Reason = shortMessage(err)
		if o.Kind == catalog.ScheduleObject {
			o.Reason += "; correct that and resume it, or schedule backups to another vault and remove this schedule"
			o.Next = fault.Command("tarn backup schedule drop", o.Name)
		}
		done.Left = append(done.Left, o)
	}
	return done, nil
}

func (s *Service) resume(ctx context.Context, o wire.ObjectSummary) (_ wire.ObjectSummary, err error) {
	c := &catalog.ResumeRestored{ObjectSummary: o}
	if o.Kind == catalog.ScheduleObject {
		c.Vault, err = s.writableVault(ctx, o.Name)
		if err != nil {
			return o, err
		}
		o.Name = c.Vault
	}
	return o, s.Engine.Must(ctx, catalog.Command{Change: c})
}

// writableVault returns the name of a vault if it belongs to this cluster, and otherwise that of a new vault inside it.
func (s *Service) writableVault(ctx context.Context, name string) (string, error) {
	view := s.Engine.Catalog.View()
	v, err := s.Places.Read(ctx, view, name)
	if err != nil {
		return "", err
	}
	if err := vaultcopy.CheckOwner(v, s.Cluster); !errors.Is(err, vaultcopy.ErrForeign) {
		return name, err
	}

	next, err := s.Places.ClaimSuccessor(ctx, view, name, s.Cluster)
	if err != nil || next.Name == "" {
		return next.Place, err
	}
	if known, err := view.Vaults.Named(next.Name); err == nil && known.ID == next.ID { // from an interrupted call
		return next.Name, nil
	}
	return next.Name, s.Engine.Must(ctx, catalog.Command{Change: (*catalog.AddVault)(&next)})
}
