package purge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/tiering/vault"
)

// inspection collects the manual steps for a catalog state, or for the backups of a vault.
type inspection struct {
	*finder
	problems map[foundKey][]string // of the segments that were inspected
	where    string                // follows the name of each place
	steps    []wire.PurgeStep
}

func (in *inspection) add(place string, problems ...string) {
	for _, problem := range problems {
		step := wire.PurgeStep{Place: place + in.where, Problem: problem}
		if !slices.Contains(in.steps, step) {
			in.steps = append(in.steps, step)
		}
	}
}

// addValue searches the stored form of a catalog object.
func (in *inspection) addValue(place string, value any) {
	text, err := json.Marshal(value)
	if err != nil || in.isInJSON(text) {
		in.add(place, "it contains a value that a purge cannot erase")
	}
}

// addObjects searches all objects of the registry.
func (in *inspection) addObjects() {
	for o := range in.view.Objects() {
		switch o.Kind.Purge {
		case catalog.PurgeNoValues:
		case catalog.PurgeSearch:
			in.addValue("metadata of "+o.String(), o.Value)
		default:
			in.add("metadata of "+o.String(), "a purge cannot search objects of this kind")
		}
	}
}

// addTable inspects the segments of a table.
func (in *inspection) addTable(ctx context.Context, place string, t table) error {
	if t.Match == purges.MatchView && !t.IsSuspect {
		return nil // it was rebuilt
	}
	for seg, err := range t.segments {
		if err != nil {
			return fmt.Errorf("inspect %s: %w", place, err)
		}
		problems, err := in.problemsOf(ctx, t, seg)
		if err != nil {
			return fmt.Errorf("inspect %s: %w", place, err)
		}
		in.add(leftoversIn(place, t), problems...)
	}
	return nil
}

// leftoversIn returns the place for the problem of a table. A target has another step under its plain name.
func leftoversIn(place string, t table) string {
	if t.IsSuspect {
		return place
	}
	return "remaining rows of " + place
}

func (in *inspection) problemsOf(ctx context.Context, t table, seg *catalog.Segment) ([]string, error) {
	key := foundKey{t.ID, mvcc.FileHash{File: seg.ID, Hash: seg.Hash}}
	problems, isKnown := in.problems[key]
	switch {
	case isKnown:
		return problems, nil
	case t.Problem != "":
		return []string{t.Problem}, nil
	case seg.IsArchived() && t.IsSuspect:
		return []string{"its archived rows were not searched"}, nil
	}

	r, file, err := t.open(ctx, seg)
	if err == nil {
		defer file.Close()
		problems, err = in.inspectSegment(ctx, t, r)
	}
	if errors.Is(err, format.ErrCorrupt) {
		return []string{"its damaged segments were not searched"}, nil
	}
	if err != nil {
		return nil, err
	}
	in.problems[key] = problems
	return problems, nil
}

// inspectedTables returns the targets and the suspects that a catalog state has.
func (s *Service) inspectedTables(view *catalog.State, p *purges.Purge) []table {
	relatives := catalog.Relatives(view)
	return s.tablesOf(view, slices.Concat(p.TargetsIn(relatives), p.SuspectsIn(relatives)))
}

// inspectCatalog adds the manual steps for the objects and tables of a catalog state to a purge.
func (s *Service) inspectCatalog(ctx context.Context, view *catalog.State, p *purges.Purge, r *run) error {
	defer s.Engine.InUse.Keep(view)()
	tables := s.inspectedTables(view, p)
	f, err := newFinder(view, &p.Erasure, tables)
	if err != nil {
		return err
	}

	in := &inspection{finder: f, problems: r.problems}
	in.addObjects()
	in.addUnsearchablePast(p)
	in.addValue("table "+naming.AuditTable, map[string]any{auditEntries: view.AuditLog().All()})
	for _, t := range tables {
		t.segments = withoutErrors(storedSegments(view, t))
		if err := in.addTable(ctx, view.TableStore.PlaceOf(t.ID), t); err != nil {
			return s.note(ctx, p, purges.TableStep, fmt.Sprint(p.Targets[0].Table), err)
		}
	}
	return s.noteManual(ctx, p, in.steps)
}

// storedSegments yields the segments of a table with the other members of their stripes, which stay on the disks after
// they have expired. It omits the archived segments of a target, which are inspected in their vaults.
func storedSegments(view *catalog.State, t table) iter.Seq[*catalog.Segment] {
	return func(yield func(*catalog.Segment) bool) {
		for seg := range view.AllSegments(t.ID) {
			if seg.IsArchived() {
				if t.IsSuspect && !yield(seg) {
					return
				}
				continue
			}
			at, _ := view.Topology.Locate(seg.ID) // each segment on the disks is in a stripe
			for _, member := range at.Data {
				if !yield(&catalog.Segment{ID: member.Segment, Hash: member.Hash}) {
					return
				}
			}
		}
	}
}

// inspectBackups adds the manual steps for the rewritten backups of a vault to the purge.
func (w *vaultWork) inspectBackups(ctx context.Context) error {
	e := &w.purge.Erasure
	f, err := newFinder(w.view, e, nil)
	if err != nil {
		return err
	}

	in := &inspection{finder: f, problems: map[foundKey][]string{}, where: " in the backups of vault " + nameOf(w.at)}
	seen := map[string]vault.Set{}
	err = w.EachBackup(ctx, func(b *backup.Backup) error { return w.inspectBackup(ctx, in, b, seen) })
	if err != nil {
		return err
	}
	return w.noteManual(ctx, w.purge, in.steps)
}

// inspectBackup inspects one backup. seen has the pages that were inspected, by place and target.
func (w *vaultWork) inspectBackup(
	ctx context.Context, in *inspection, b *backup.Backup, seen map[string]vault.Set,
) error {
	sections, err := b.Sections()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		in.addValue("metadata of "+name, sections[name])
	}

	tables, err := w.tablesInBackup(b, slices.Concat(b.Targets(in.Erasure), in.SuspectsIn(b.Relatives())))
	if err != nil {
		return err
	}
	for _, t := range tables {
		place := fmt.Sprintf("table %s (id %d)", t.Name, t.ID)
		if in.predatesColumn(t) {
			in.add(place, backupProblem)
		}
		key := fmt.Sprint(place, t.Target)
		if seen[key] == nil {
			seen[key] = vault.Set{}
		}
		t.segments = segmentsOf(t.stored.UnseenEntries(ctx, seen[key]))
		if err := in.addTable(ctx, place, t.table); err != nil {
			return err
		}
	}
	return nil
}

// inspectArchived adds the manual steps for an archived segment of some tables to the purge.
func (w *vaultWork) inspectArchived(ctx context.Context, f *finder, owners []table, r *format.Reader) error {
	in := &inspection{finder: f}
	for _, t := range owners {
		problems, err := f.inspectSegment(ctx, t, r)
		if err != nil {
			return err
		}
		in.add(leftoversIn(w.view.TableStore.PlaceOf(t.ID), t), problems...)
	}
	return w.noteManual(ctx, w.purge, in.steps)
}

func (s *Service) noteManual(ctx context.Context, p *purges.Purge, steps []wire.PurgeStep) error {
	if steps == nil {
		return nil
	}
	return s.Engine.Must(ctx, catalog.Command{Change: &catalog.NotePurge{ID: p.ID, Manual: steps}})
}

// Acknowledge handles wire.ActionAcknowledgePurge.
func (s *Service) Acknowledge(ctx context.Context, req wire.AcknowledgePurge) (wire.PurgeReceipt, error) {
	view, err := s.readOutsideTransaction(ctx)
	if err != nil {
		return wire.PurgeReceipt{}, err
	}
	for _, p := range view.Purges() {
		if p.ID == req.ID && newValueSet(&p.Erasure).occursInUserText(req.Reason) {
			return wire.PurgeReceipt{}, fault.Errorf(fault.InvalidArgument,
				"the reason contains a purged value, which the receipt and the audit log would keep")
		}
	}

	if err := s.Engine.Must(ctx, catalog.Command{Change: (*catalog.AcknowledgePurge)(&req)}); err != nil {
		return wire.PurgeReceipt{}, err
	}
	view = s.Engine.Catalog.View()
	return catalog.ReceiptOf(view, view.Purges()[req.ID-1]), nil
}
