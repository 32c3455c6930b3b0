package catalog

import (
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

// AuditLog returns who changed tables, tokens, certificates, nodes and disks, oldest first.
func (s *State) AuditLog() []audit.Entry { return s.audit.All() }

// record adds a change to the audit log, once for each client that asked for it. An entry without a
// change is ignored, and so is a command that an earlier one had already carried out.
func (s *State) record(e audit.Entry, r Result) {
	if e.Change == "" || r.Index != s.index {
		return
	}

	callers := s.by
	if len(callers) == 0 {
		callers = []audit.Caller{{}}
	}

	e.Time = s.time
	for _, c := range callers {
		e.By = c
		s.audit = s.audit.With(e)
	}
}

// changesRows has the operations of commits by clients. Others are merges.
var changesRows = map[string]bool{"append": true, "delete": true, "update": true}

// describe returns the audit entry of a command that was applied to s. It is empty for the work that
// the cluster does by itself, such as merges and repairs.
func (s *State) describe(c Command, r Result) audit.Entry {
	switch {
	case c.CreateTable != nil && !r.Duplicate:
		return audit.Entry{Change: "table create", Object: c.CreateTable.Name}
	case c.AlterTable != nil && r.Table != nil:
		return audit.Entry{Change: "table alter", Object: c.AlterTable.Name, Detail: r.Table.Commit.Detail}
	case c.DropTable != nil:
		return audit.Entry{Change: "table drop", Object: c.DropTable.Name}
	case c.UndropTable != nil:
		return audit.Entry{Change: "table undrop", Object: r.Table.Name}
	case c.CommitSegments != nil && !r.Duplicate && c.CommitSegments.Restore != nil:
		return audit.Entry{Change: "table restore", Object: c.CommitSegments.Restore.Name, Detail: c.CommitSegments.Detail}
	case c.CommitSegments != nil && !r.Duplicate && c.CommitSegments.Create != nil:
		return audit.Entry{Change: "table create", Object: c.CommitSegments.Create.Name}
	case c.CommitSegments != nil && !r.Duplicate && r.Table != nil && changesRows[r.Table.Commit.Operation]:
		return audit.Entry{Change: "table " + r.Table.Commit.Operation, Object: r.Table.Name, Times: 1}
	case c.RollbackTable != nil:
		return audit.Entry{Change: "table rollback", Object: r.Table.Name, Detail: r.Table.Commit.Detail}
	case c.CloneTable != nil:
		return audit.Entry{Change: "table clone", Object: r.Table.Name, Detail: r.Table.Commit.Detail}
	case c.SetHold != nil, c.ReleaseHold != nil:
		return s.describeHold(c)
	case c.AddVault != nil:
		return audit.Entry{Change: "vault add", Object: c.AddVault.Name, Detail: c.AddVault.Place}
	case c.RemoveVault != nil:
		return audit.Entry{Change: "vault remove", Object: c.RemoveVault.Name}
	case c.SetFollow != nil && c.SetFollow.To == nil:
		return audit.Entry{Change: "backup promote"}
	case c.changesTrust():
		return describeTrust(c)
	case c.changesNames():
		return describeNames(c, r)
	}
	return s.describeStorage(c)
}

func describeTrust(c Command) audit.Entry {
	switch {
	case c.CreateJoin != nil:
		return audit.Entry{Change: "cluster token", Object: c.CreateJoin.ID}
	case c.RevokeJoin != nil:
		return audit.Entry{Change: "cluster token revoke", Object: c.RevokeJoin.ID}
	case c.AdmitNode != nil:
		return audit.Entry{Change: "node join", Object: c.AdmitNode.Node.Name, Detail: "join token " + c.AdmitNode.Join}
	case c.CreateToken != nil:
		return audit.Entry{Change: "token create", Object: c.CreateToken.Name, Detail: string(c.CreateToken.Role) + ", id " + c.CreateToken.ID}
	case c.RevokeToken != nil:
		return audit.Entry{Change: "token revoke", Object: c.RevokeToken.Token}
	case c.IssueCertificate != nil:
		return audit.Entry{Change: "cluster cert issue", Object: c.IssueCertificate.Name, Detail: string(c.IssueCertificate.Role) + ", serial " + c.IssueCertificate.Serial}
	case c.RevokeCertificate != nil:
		return audit.Entry{Change: "cluster cert revoke", Object: c.RevokeCertificate.Certificate}
	case c.RotateAuthority != nil:
		return audit.Entry{Change: "cluster rotate-authority", Detail: rotationSteps[c.RotateAuthority.To]}
	case c.SetGossipKeys != nil && len(c.SetGossipKeys.Keys) == 1: // the last of three steps
		return audit.Entry{Change: "cluster rekey"}
	}
	return audit.Entry{}
}

var rotationSteps = map[auth.Rotation]string{
	auth.RotateClients: "a new authority for clients", auth.RotateNodes: "new certificates for nodes", auth.RotateNot: "the old authority is refused",
}

func (s *State) describeStorage(c Command) audit.Entry {
	switch {
	case c.SetNodeState != nil && c.SetNodeState.State == NodeLost:
		return audit.Entry{Change: "node evict", Object: s.nodeName(c.SetNodeState.Node), Detail: c.SetNodeState.Reason}
	case c.RemoveNode != nil:
		return audit.Entry{Change: "node remove", Object: s.nodeName(c.RemoveNode.Node)}
	case c.AddDisk != nil:
		return audit.Entry{Change: "disk add", Object: c.AddDisk.Disk.ID, Detail: "node " + s.nodeName(c.AddDisk.Node)}
	case c.RemoveDisk != nil:
		return audit.Entry{Change: "disk remove", Object: c.RemoveDisk.Disk}
	case c.DescribeDisk != nil:
		return audit.Entry{Change: "disk set", Object: c.DescribeDisk.Disk, Detail: c.DescribeDisk.String()}
	case c.ReplaceDisk != nil:
		return audit.Entry{Change: "disk replace", Object: c.ReplaceDisk.Disk, Detail: "by " + c.ReplaceDisk.By.ID}
	case c.SetDiskState != nil && (len(c.By) > 0 || c.SetDiskState.Reason == OperatorSaid || c.SetDiskState.State == DiskLost):
		return audit.Entry{Change: diskChanges[c.SetDiskState.State], Object: c.SetDiskState.Disk, Detail: c.SetDiskState.Reason}
	}
	return audit.Entry{}
}

// diskChanges are the commands that set the state of a disk.
var diskChanges = map[DiskState]string{DiskUp: "disk use", DiskDraining: "disk drain", DiskLost: "disk evict"}
