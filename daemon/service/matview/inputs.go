package matview

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/zeebo/xxh3"
)

// Positions of materialized views.
const (
	progressPosition = "$view"  // on the view: a progress
	failurePosition  = "$error" // on the view: the error of the last refresh
	// on a source, followed by the id of a view: retains the versions that the view still needs
	readerPrefix = "$view/"
)

// progress records the source versions of a view's stored rows. Its JSON is part of the disk format.
type progress struct {
	Digest   uint64    `json:"digest,omitempty"`   // see inputs.digest; 0: unknown
	Versions string    `json:"versions,omitempty"` // see wire.MaterializedViewInfo.Sources
	Time     time.Time `json:"time"`
	// the rows of a by-group view include changes that an additive input had not stored
	IsAhead bool `json:"is_ahead,omitempty"`

	// Time of the last refresh that ran the whole query. Only a refresh that does not run it passes it to record.
	Recomputed time.Time `json:"recomputed,omitzero"`

	// the view was created WITH NO DATA, and has not been refreshed
	IsUnpopulated bool `json:"is_unpopulated,omitempty"`

	// The changes of this table after this version lead to the view's next rows. 0: the next refresh is complete.
	Source  catalog.TableID `json:"source,omitempty"`
	Version catalog.Version `json:"version,omitempty"`

	// Joined has the version of each of inputs.tables, if there are several. No position retains these versions.
	Joined []catalog.Version `json:"joined,omitempty"`
}

func progressOf(state *catalog.State, view *catalog.Snapshot) (p progress) {
	// without it, the inputs are unknown
	_ = json.Unmarshal([]byte(state.TableStore.Position(view.ID, progressPosition).Value), &p)
	return p
}

// IsPopulated is false for a view that was created WITH NO DATA, until its first refresh. It is true for other tables.
func IsPopulated(state *catalog.State, t *catalog.Snapshot) bool {
	return t.Options.View == nil || !progressOf(state, t).IsUnpopulated
}

// WithoutRows returns the positions for a view whose rows were removed from a backup. A read of an additive view then
// computes its rows. Other views are unpopulated. v may be nil.
func WithoutRows(v *wire.Materialized, positions []wire.Position) []wire.Position {
	positions = slices.DeleteFunc(slices.Clone(positions), func(p wire.Position) bool {
		return p.Name == progressPosition
	})
	if v == nil || v.IsAdditive() {
		return positions
	}
	return append(positions, wire.Position{Name: progressPosition, Value: `{"is_unpopulated":true}`})
}

// CheckPopulated rejects a read of a view that is not populated.
func CheckPopulated(state *catalog.State, t *catalog.Snapshot) error {
	if IsPopulated(state, t) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch, "materialized view %q has not been populated", t.Name).
		WithState(fault.NotInPrerequisiteState).
		WithHint("REFRESH MATERIALIZED VIEW %s", naming.SQLName(t.Name))
}

// inputs are the tables and views that a query reads in one catalog state, directly or through views.
type inputs struct {
	reader  context.Context // has the principal who reads them
	catalog *catalog.State
	isExact bool // the query adds the newest commits to additive views, and so also reads their sources

	tables      []*catalog.Snapshot
	definitions []string // of the views, and of the reader's policies and masks
	truncates   bool     // a query calls date_trunc
	volatile    string   // why the result may change without a change of the inputs; "": it cannot

	// The number of paths through layered views is exponential, so each view is expanded once.
	visited map[string]bool             // names that were added
	nested  map[catalog.TableID]*inputs // of the materialized views at any depth, which share the map
}

func newInputs(reader context.Context, state *catalog.State) *inputs {
	return &inputs{reader: reader, catalog: state, visited: map[string]bool{}, nested: map[catalog.TableID]*inputs{}}
}

// ownerOf returns a context for access checks with the rights of a view's owner.
func ownerOf(view *catalog.Snapshot) context.Context {
	name, role := rights.OwnerOf(view.Rules)
	return auth.AsJob(context.Background(), viaRefresh, name, role)
}

// viaRefresh is the auth.Principal.Via of a refresh.
const viaRefresh = "materialized view"

// inputsOf returns the inputs of a view, as its owner reads them.
func inputsOf(state *catalog.State, view *catalog.Snapshot) (*inputs, error) {
	in := newInputs(ownerOf(view), state)
	in.isExact = view.Options.View.Mode == wire.Full
	err := in.addMaterialized(view.Options.View, []string{view.Name})
	for _, t := range in.tables {
		err = cmp.Or(err, CheckPopulated(state, t))
	}
	return in, err
}

// maxNesting limits the depth of views on views.
const maxNesting = 32

// addMaterialized is addBound for a materialized view.
//
// Builds of protocol 1 merge the two occurrences of a repeated hour in date_trunc, so the changes of a source cannot be
// applied to the rows that they have stored. Another digest rebuilds such a view: at once, and again when the upgrade
// is finalized, because until then such a build may compute a part of the rows.
func (in *inputs) addMaterialized(v *wire.Materialized, within []string) error {
	if err := in.addBound(v.Query, v.Sources, within); err != nil {
		return err
	}
	if in.truncates && zoneName(v.TimeZone) != "" {
		in.definitions = append(in.definitions, fmt.Sprint("date_trunc ", min(in.catalog.Protocol(), 2)))
	}
	return nil
}

// addBound is add for the stored query of the last view in within.
func (in *inputs) addBound(query string, sources wire.ViewSources, within []string) error {
	if err := sql.CheckNotStopped(within[len(within)-1], sources); err != nil {
		return err
	}
	in.definitions = append(in.definitions, fmt.Sprint(readFields(sources)))
	return in.add(sql.CurrentQuery(query, sources), within)
}

// readFields returns the identities of the columns that a view reads. A view that has returned to a table is bound by
// name, and so may read other columns of it than its stored rows come from.
func readFields(sources wire.ViewSources) (fields []int32) {
	for _, source := range sources {
		for _, c := range source.Columns {
			if c.IsRead {
				fields = append(fields, c.Field)
			}
		}
	}
	return fields
}

// add adds the inputs of a query. within has the views that contain it, outermost first.
func (in *inputs) add(query string, within []string) error {
	statement := syntax.First(query).Tree()
	if !sql.IsDeterministic(statement) {
		in.volatile = "the query is not deterministic, as with now(), random() or current_user"
	}
	if pushdown.CallsBM25(statement) {
		in.volatile = "a score of bm25 depends on all rows of its table"
	}
	for call := range syntax.All[*syntax.Call](statement) {
		in.truncates = in.truncates || call.Name.Is("date_trunc", "datetrunc")
	}
	for _, ref := range syntax.Tables(statement) {
		name := in.match(naming.JoinName(ref.Schema(), ref.Name()))
		switch {
		case slices.Contains(within, name) || len(within) > maxNesting:
			return fault.Errorf(fault.InvalidArgument, "view %q depends on itself, or on more than %d nested views",
				within[0], maxNesting).
				WithState(fault.InvalidDefinition)
		case naming.IsTemporary(name):
			return fault.Errorf(fault.InvalidArgument, "a materialized view cannot read the temporary table %q",
				ref.Name()).
				WithState(fault.InvalidDefinition)
		case ref.Database() != "" || wire.IsSystemSchema(ref.Schema()) || naming.IsURL(ref.Name()) ||
			(strings.HasPrefix(name, "pg_") && !in.catalog.Namespace.IsTaken(name)):
			in.volatile = unversioned(ref, within)
		default:
			if err := in.addNamed(name, append(slices.Clip(within), name)); err != nil {
				return err
			}
			if t, err := in.catalog.Table(name); err == nil && ref.AsOf != nil {
				// a name can move to another version
				for _, n := range in.catalog.TableStore.NamedVersions(t.ID, in.catalog.ExpiryTime()) {
					in.definitions = append(in.definitions, fmt.Sprintln(n.Name, n.Version))
				}
			}
		}
	}
	return nil
}

// unversioned explains why the changes of a system table or an external table cannot be followed.
func unversioned(ref *syntax.TableRef, within []string) string {
	name := strings.Join(syntax.Names(ref.Path), ".")
	if len(within) > 1 {
		return fmt.Sprintf("view %q reads %s, whose changes are not recorded", within[len(within)-1], name)
	}
	return fmt.Sprintf("the query reads %s, whose changes are not recorded", name)
}

// match returns the stored name of a table or view, or else name.
func (in *inputs) match(name string) string {
	stored, _ := access.RelationName(in.reader, in.catalog, name) // an ambiguous name is not found later
	return cmp.Or(stored, name)
}

func (in *inputs) addNamed(name string, within []string) error {
	if in.visited[name] {
		return nil
	}
	in.visited[name] = true

	if v, isView := access.View(in.reader, in.catalog, name); isView {
		in.definitions = append(in.definitions, fmt.Sprint(sql.CurrentQuery(v.Query, v.Sources), v.Columns))
		// also before it is stored
		if access.RunsAsOwner(in.reader, in.catalog, v) {
			in.volatile = fmt.Sprintf("view %q runs as its owner", name)
			return nil
		}
		if err := access.CheckViewOwner(in.reader, v); err != nil {
			return err
		}
		return in.addBound(v.Query, v.Sources, within)
	}

	t, err := access.Resolve(in.reader, in.catalog, name, expr.At{}, access.Select)
	if err != nil || slices.Contains(in.tables, t) {
		return err
	}
	in.tables = append(in.tables, t)
	restriction := access.Of(in.reader, in.catalog, t).RestrictionID(t.Name)
	in.definitions = append(in.definitions, restriction)
	if restriction != "" && in.isExact {
		in.volatile = fmt.Sprintf("a policy or mask of table %q may depend on the time", name)
	}
	if t.Options.View == nil {
		return nil
	}
	return in.addSourcesOf(t, within)
}

// addSourcesOf checks a materialized view among the inputs for cycles, and adds its sources if the query reads them.
func (in *inputs) addSourcesOf(view *catalog.Snapshot, within []string) error {
	sources := in.nested[view.ID]
	if sources == nil {
		sources = newInputs(ownerOf(view), in.catalog)
		sources.isExact = true
		sources.nested = in.nested
		err := sources.addMaterialized(view.Options.View, within)
		if err != nil && fault.FromError(err).State == fault.InvalidDefinition { // other errors belong to that view
			return err
		}
		in.nested[view.ID] = sources
	}
	if !in.isExact || !view.Options.View.IsAdditive() {
		return nil
	}

	for _, t := range sources.tables {
		if !slices.Contains(in.tables, t) {
			in.tables = append(in.tables, t)
		}
	}
	in.definitions = append(in.definitions, fmt.Sprint(sources.digest()))
	return nil
}

// relation returns the part of an input that the reader may read.
func (in *inputs) relation(t *catalog.Snapshot) relation {
	return relation{Snapshot: t, restriction: access.Of(in.reader, in.catalog, t).Restriction(t.Schema, time.Time{})}
}

// table returns an input, or nil.
func (in *inputs) table(id catalog.TableID) *catalog.Snapshot {
	if i := slices.IndexFunc(in.tables, func(t *catalog.Snapshot) bool { return t.ID == id }); i >= 0 {
		return in.tables[i]
	}
	return nil
}

// hasJoins reports whether the query reads several tables.
func (in *inputs) hasJoins() bool { return len(in.tables) > 1 }

// versionAmong returns the version of t in a list, or else t.
func versionAmong(versions []*catalog.Snapshot, t *catalog.Snapshot) *catalog.Snapshot {
	if i := slices.IndexFunc(versions, func(v *catalog.Snapshot) bool { return v.ID == t.ID }); i >= 0 {
		return versions[i]
	}
	return t
}

// digest identifies the rows and columns of the inputs. Merges do not change it, but a restore does. The older versions
// replace the newest versions of their tables.
func (in *inputs) digest(older ...*catalog.Snapshot) uint64 {
	h := xxh3.New()
	for _, t := range in.tables {
		t = versionAmong(older, t)
		fmt.Fprintln(h, t.ID, t.Created.UnixNano(), t.Commit.TotalRows, t.Commit.TotalDeleted, t.Schema.ID)
	}
	fmt.Fprintf(h, "%+q", in.definitions)
	return cmp.Or(h.Sum64(), 1)
}

// areAsIn reports whether a refresh would compute the same rows as the refresh that p records.
func (in *inputs) areAsIn(p progress) bool {
	isNewer := func(t *catalog.Snapshot) bool { return progressOf(in.catalog, t).Time.After(p.Time) }
	return in.volatile == "" && in.digest() == p.Digest && !(p.IsAhead && slices.ContainsFunc(in.tables, isNewer))
}

// lagsBehind reports whether an additive input has pending changes, and was last refreshed before a time.
func (in *inputs) lagsBehind(at time.Time) bool {
	if in.isExact {
		return false
	}
	visited := map[catalog.TableID]bool{}
	for queue := slices.Clone(in.tables); len(queue) > 0; queue = queue[1:] {
		t := queue[0]
		if !t.Options.View.IsAdditive() || visited[t.ID] {
			continue
		}
		visited[t.ID] = true

		own, err := inputsOf(in.catalog, t)
		if err != nil {
			continue
		}
		if p := progressOf(in.catalog, t); !own.areAsIn(p) && !p.Time.After(at) {
			return true
		}
		queue = append(queue, own.tables...)
	}
	return false
}

// endOfTime is later than each refresh.
var endOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// progress returns the record of a refresh from these inputs. source, which may be nil, is the table whose changes the
// next refresh can use.
func (in *inputs) progress(source *catalog.Snapshot, now time.Time) progress {
	var versions []string
	for _, t := range in.tables {
		versions = append(versions, fmt.Sprintf("%s@%d", t.Name, t.Version))
	}
	p := progress{Digest: in.digest(), Versions: fmt.Sprintf("%.2000s", strings.Join(versions, ", ")), Time: now}
	if source != nil {
		p.Source = source.ID
		p.Version = source.Version
	}
	if source != nil && in.hasJoins() {
		for _, t := range in.tables {
			p.Joined = append(p.Joined, t.Version)
		}
	}
	return p
}
