package admin

import (
	"context"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// versionLeases handles the leases of mounts and gateways.
type versionLeases struct{ catalog *replica.Catalog }

func (s versionLeases) register(h action.Handlers) {
	action.HandleOutsideTransactions(h, wire.ActionUpdateLease, action.WithoutSession(s.updateForReader))
	action.HandleOutsideTransactions(h, wire.ActionGatewayLease, action.WithoutSession(s.updateForGateway))
	action.HandleOutsideTransactions(h, wire.ActionEndLease, action.WithoutSession(s.end))
	action.Handle(h, wire.ActionLeases, s.list)
}

func (s versionLeases) updateForReader(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	return s.update(ctx, req, false /* isGateway */)
}

func (s versionLeases) updateForGateway(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	return s.update(ctx, req, true /* isGateway */)
}

// update reports the version of a hidden table as missing, like that of a table that does not exist.
func (s versionLeases) update(
	ctx context.Context, req wire.UpdateLease, isGateway bool,
) (state wire.LeaseState, _ error) {
	change, err := s.changeOf(ctx, req, isGateway)
	if err != nil {
		return state, err
	}
	if _, err := s.catalog.Change(ctx, catalog.Command{Change: change}); err != nil || req.Close {
		return state, err
	}

	l := s.catalog.View().Leases.Find(req.ID)
	if l == nil {
		return state, fault.Errorf(fault.Conflict, "lease %s was closed concurrently", req.ID)
	}
	state = wire.LeaseState{FirstSequence: l.FirstSequence, Ends: l.Ends}
	for _, v := range req.Add {
		if !l.Has(parseTableVersion(v)) {
			state.Missing = append(state.Missing, v)
		}
	}
	return state, nil
}

// changeOf returns the command for a request, without the new versions of tables that the caller may not lease.
func (s versionLeases) changeOf(
	ctx context.Context, req wire.UpdateLease, isGateway bool,
) (*catalog.UpdateLease, error) {
	if max(len(req.Add), len(req.Remove)) > wire.MaxLeaseChanges {
		return nil, fault.Errorf(fault.InvalidArgument, "an update of a lease can add or remove at most %d versions",
			wire.MaxLeaseChanges)
	}
	change := &catalog.UpdateLease{ID: req.ID, Client: req.Client, Sequence: req.Sequence, Close: req.Close}
	change.IsGateway = isGateway
	if err := change.Check(); err != nil {
		return nil, err
	}
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return nil, err
	}

	need := access.Lease
	if isGateway {
		need = access.Pin
	}
	for _, v := range req.Add {
		if _, err := access.Resolve(ctx, view, "", expr.At{Table: v.Table}, need); err == nil {
			change.Add = append(change.Add, parseTableVersion(v))
		}
	}
	for _, v := range req.Remove {
		change.Remove = append(change.Remove, parseTableVersion(v))
	}
	return change, nil
}

func parseTableVersion(v wire.TableVersion) catalog.TableVersion {
	id, _ := strconv.ParseInt(v.Table, 10, 64) // no table has the id 0
	return catalog.TableVersion{Table: catalog.TableID(id), Version: catalog.Version(v.Version)}
}

func (s versionLeases) end(ctx context.Context, req wire.EndLease) (wire.None, error) {
	_, err := s.catalog.Change(ctx, catalog.Command{Change: &catalog.EndLease{ID: req.ID}})
	return wire.None{}, err
}

func (s versionLeases) list(ctx context.Context, _ wire.None) (wire.LeaseList, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.LeaseList{}, err
	}
	return wire.LeaseList{Leases: catalog.DescribeLeases(view)}, nil
}
