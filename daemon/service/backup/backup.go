package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

// Header identifies a backup. Its JSON is part of the vault format.
type Header struct {
	Name    string    `json:"name"` // the formatted Time
	Cluster string    `json:"cluster"`
	Vault   string    `json:"vault"` // id of the vault to which it was written
	Time    time.Time `json:"time"`
	Index   uint64    `json:"index"` // catalog log index

	// Protocol is that of the cluster. The backup has no feature of a later one; see protocols.FeatureGate.
	Protocol protocols.Protocol `json:"protocol"`

	Purged map[string]bool `json:"purged,omitempty"` // the purges whose rows the backup lacks; see catalog.PurgedIn

	Tiers map[topology.GroupID]string `json:"tiers,omitempty"` // of the placement groups
}

// Backup is a backup with its tables and objects. The segment entries stay in the vault, and are read on demand. The
// JSON names are those of Sections.
type Backup struct {
	Header
	Tables []Table `json:"tables"`
	// the logs of the cluster and its predecessors; see naming.RestoredAuditTable
	Audit   []Table           `json:"audit"`
	Objects catalog.Inventory `json:"objects"`

	views       []*wire.View // of Objects
	summary     wire.Backup
	recordPages []recordPage
	erasures    map[string]purges.Erasure // the known purges of its cluster, by UID; see Service.knownErasures
	file        string                    // of the manifest
	digest      string                    // SHA-256 of the manifest; see catalog.NoteBackup
	key         crypt.KeyID               // encrypts the stored manifest; 0: none
}

// Table is a backed-up table. A copy of the value has the same entries.
type Table struct {
	catalog.SavedTable
	root  subtree
	vault Vault
}

const (
	folder     = "backups"
	suffix     = ".json"
	rewritten  = ".rewritten" // precedes the suffix in the second name of a manifest; see Rewriter.Replace
	nameLayout = "2006-01-02T15-04-05.000Z"
)

// allTables returns the tables, followed by the audit logs.
func (b *Backup) allTables() []Table { return slices.Concat(b.Tables, b.Audit) }

// holds returns the legal holds of all tables, ordered by name.
func (b *Backup) holds() (all []wire.Hold) {
	for _, t := range b.Tables {
		all = append(all, t.LegalHolds()...)
	}
	slices.SortFunc(all, func(a, b wire.Hold) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (b *Backup) summarize() wire.Backup {
	s := wire.Backup{Name: b.Name, Cluster: b.Cluster, Time: b.Time, Archived: archivedIn(b.Tables)}
	for _, t := range b.Tables {
		s.Bytes += t.Totals().Bytes
		if t.isListed() {
			s.Tables = append(s.Tables, t.Name)
			s.Rows += t.Rows
		}
	}
	return s
}

// isListed reports whether reports name a table. They omit the load histories, because nearly every table has one.
func (t Table) isListed() bool { return t.Kind != wire.KindLoadHistory }

// archivedIn summarizes the archived rows of tables, which exist only in their archive vaults.
func archivedIn(tables []Table) wire.ArchivedElsewhere {
	var sum Totals
	for _, t := range tables {
		sum.add(t.Totals())
	}
	return wire.ArchivedElsewhere{Rows: sum.ArchivedRows, Vaults: sum.Vaults}
}

// BaseOf returns a segment's file name in a vault, without folders.
func BaseOf(id catalog.SegmentID) string { return topology.SegmentFile(id).String() }

// Names returns the names of the backups in a vault, the newest first.
func Names(v *vault.Vault) ([]string, error) { return namesIn(v, folder) }

func namesIn(v *vault.Vault, manifestFolder string) ([]string, error) {
	all, err := v.List(manifestFolder)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range all {
		if strings.HasSuffix(name, suffix+encrypted.Suffix) {
			return nil, fault.Errorf(fault.InvalidArgument, "the vault is encrypted").
				WithHint("tarn vault create NAME PLACE --key-file FILE; then use its name")
		}
		name, ok := strings.CutSuffix(name, suffix)
		name = strings.TrimSuffix(name, rewritten)
		if _, err := time.Parse(nameLayout, name); ok && err == nil { // ignores foreign files
			names = append(names, name)
		}
	}
	slices.Sort(names)
	slices.Reverse(names)
	return slices.Compact(names), nil
}

// Vault is an open vault, and the keys for the backups of encrypted lakes.
type Vault struct {
	*vault.Vault
	Keys *keystore.Store
}

// Backups describes the backups in a vault, the newest first. It reads only their manifests.
func (v Vault) Backups(ctx context.Context) (list []wire.Backup, _ error) {
	names, err := Names(v.Vault)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		switch b, err := v.readManifest(ctx, name); {
		case errors.Is(err, fs.ErrNotExist): // it was pruned just now
		case err != nil:
			list = append(list, wire.Backup{Name: name, Problem: err.Error()})
		default:
			list = append(list, b.summary)
		}
	}
	return list, nil
}

// EachBackup reads one backup at a time, the newest first, and returns the first error.
func (v Vault) EachBackup(ctx context.Context, visit func(*Backup) error) error {
	names, err := Names(v.Vault)
	if err != nil {
		return err
	}
	for _, name := range names {
		b, err := v.read(ctx, name)
		if err != nil {
			return err
		}
		if err := visit(b); err != nil {
			return err
		}
	}
	return nil
}

// Find reads the newest backup whose name begins with prefix.
func (v Vault) Find(ctx context.Context, prefix string) (*Backup, error) {
	names, err := Names(v.Vault)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			return v.read(ctx, name)
		}
	}
	if successor, newest, _ := newestOfSuccessors(v.Vault, prefix); newest != "" {
		return nil, fault.Errorf(fault.InvalidArgument,
			"the vault has no such backup, but a restored cluster has written backup %s to its folder %s",
			newest, successor.Folder).
			WithHint("use that folder as the vault")
	}
	if len(names) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "the vault has no backup").
			WithHint("tarn backup create VAULT --new")
	}
	return nil, fault.Errorf(fault.InvalidArgument, "the vault has no backup %q; the newest is %s", prefix, names[0]).
		WithHint("tarn backup list VAULT")
}
