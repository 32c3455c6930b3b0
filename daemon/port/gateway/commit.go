package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/seeded"
)

// Limits on the memory of writes.
const (
	maxCatalogRequest = requestBytes
	maxPlanning       = 4 // commits whose manifests are in memory
)

// decode reads the JSON body of a request.
func (c call) decode(req any) error {
	body, err := io.ReadAll(io.LimitReader(c.Body, maxCatalogRequest+1))
	if err == nil && len(body) > maxCatalogRequest {
		err = fmt.Errorf("it has more than %d bytes", maxCatalogRequest)
	}
	if err == nil {
		err = json.Unmarshal(body, req)
	}
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "the request body is invalid: %v", err)
	}
	return nil
}

// act calls an action on behalf of the user. It retries only after errors that guarantee that nothing has changed.
func act[Req, Res any](ctx context.Context, r reader, action wire.Action[Req, Res], req Req) (Res, error) {
	return ask(
		ctx,
		r.user,
		func(ctx context.Context, req Req) (Res, error) { return rpc.Call(ctx, r.lake, action, req) },
		req,
	)
}

// write is like act, but is not canceled if the engine disconnects, because a long commit may exceed the engine's
// timeout.
func write[Req, Res any](c call, action wire.Action[Req, Res], req Req) (Res, error) {
	return act(context.WithoutCancel(c.Context()), c.reader, action, req)
}

// afterWrite reports an error after a successful commit as an unknown commit state, so that the engine does not retry.
func (call) afterWrite(answer object, err error) (object, error) {
	if err != nil {
		return nil, unknownOutcome(fmt.Errorf("the change was committed, but its response failed: %v", err))
	}
	return answer, nil
}

// identifier names a table.
type identifier struct {
	Namespace []string
	Name      string
}

// on returns the call for another table.
func (c call) on(id identifier) call {
	c.namespace = strings.Join(id.Namespace, naming.LevelSeparator)
	c.table = id.Name
	return c
}

// checkNewName rejects a table name if its namespace does not exist, or if Tarn would parse it as a qualified name.
func (c call) checkNewName() error {
	if _, _, err := c.lookUpNamespace(); err != nil {
		return err
	}
	if _, table := wire.SplitName(c.tableName()); table != c.table {
		return fault.Errorf(fault.InvalidArgument, "table name %.300q: in the namespace %s, a name cannot contain '.'",
			c.table, c.namespace)
	}
	return nil
}

func (c call) createTable() (object, error) {
	var req iceberg.CreateRequest
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	c.table = req.Name
	if err := c.checkNewName(); err != nil {
		return nil, err
	}
	change, err := req.Definition(Bucket, c.tableName())
	switch {
	case err != nil:
		return nil, err
	case req.IsStaged:
		return c.stageTable(*change.Create)
	}
	if err := c.commit(change); err != nil {
		return nil, err
	}
	return c.afterWrite(c.loadTable())
}

func (c call) stageTable(create wire.CreateTable) (object, error) {
	ledger, err := write(c, wire.ActionIcebergStage, create)
	if err != nil {
		return nil, c.tableError(err)
	}
	t, err := iceberg.New(Bucket, ledger)
	if err != nil {
		return nil, err
	}
	return c.withCredentials(t, t.StagedMetadata())
}

func (c call) dropTable() (object, error) {
	t, err := c.theTable() // it hides views and buckets
	if err != nil {
		return nil, err
	}
	_, err = write(c, wire.ActionDropTable, wire.DropTable{Name: c.tableName()})
	c.ledgers.entries.Remove(t.Dir()) // Spark's PURGE reads all manifests if it still finds the metadata file
	return nil, c.tableError(err)
}

func (c call) renameTable() (object, error) {
	var req struct{ Source, Destination identifier }
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	to := c.on(req.Destination)
	t, err := c.on(req.Source).theTable()
	if err == nil {
		err = to.checkNewName()
	}
	if err != nil {
		return nil, err
	}
	return nil, to.commit(wire.IcebergChange{
		Name:  t.Name,
		Table: t.Table,
		Alter: []wire.AlterTable{{RenameTo: to.tableName()}},
	})
}

func (c call) updateTable() (object, error) {
	var req iceberg.CommitRequest
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	// A merge between the plan and the commit fails a rollback, which PyIceberg does not retry.
	const rollbackAttempts = 5
	change, err := c.planAndCommit(req)
	for n := 1; n < rollbackAttempts && change.Rollback != nil && fault.IsCode(err, fault.Conflict); n++ {
		change, err = c.planAndCommit(req)
	}
	switch {
	case req.Creates() && fault.IsCode(err, fault.TableExists):
		return nil, alreadyExists("Requirement failed: table", dotted(c.namespace)+"."+c.table)
	case req.Creates() && err != nil:
		return nil, writeError(err)
	case err != nil:
		return nil, c.tableError(err)
	}

	t, err := c.theTable()
	if err != nil {
		return c.afterWrite(nil, err)
	}
	return c.afterWrite(c.describe(t.WithUUID(change.FormerUUID)))
}

func (c call) planAndCommit(req iceberg.CommitRequest) (iceberg.Change, error) {
	change, err := c.plan(req)
	if err != nil || change.IsEmpty() {
		return change, err
	}
	_, err = write(c, wire.ActionIcebergCommit, wire.IcebergCommit{Tables: []wire.IcebergChange{change.IcebergChange}})
	return change, err
}

func (c call) commitTransaction() (object, error) {
	var req struct {
		Changes []struct {
			iceberg.CommitRequest
			Identifier identifier
		} `json:"table-changes"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	var changes []wire.IcebergChange
	var refusal error
	for _, one := range req.Changes {
		change, err := c.on(one.Identifier).plan(one.CommitRequest)
		if change.IsRepeated { // then the requirements of other tables no longer hold
			return nil, nil
		}
		refusal = cmp.Or(refusal, err)
		changes = append(changes, change.IcebergChange)
	}
	if refusal != nil {
		return nil, writeError(refusal)
	}
	_, err := write(c, wire.ActionIcebergCommit, wire.IcebergCommit{Tables: changes})
	return nil, writeError(err)
}

// plan translates the commit of one table.
func (c call) plan(req iceberg.CommitRequest) (iceberg.Change, error) {
	slot := &c.planning[seeded.String(c.user.Name)%maxPlanning]
	slot.Lock()
	defer slot.Unlock()

	files := &commitFiles{call: c}
	change, err := c.translate(req, files.read)
	if change.Writes != nil {
		change.Writes[0].Began = files.oldest
	}
	return change, err
}

func (c call) translate(req iceberg.CommitRequest, read iceberg.ReadFile) (iceberg.Change, error) {
	if req.Creates() {
		if err := c.checkNewName(); err != nil {
			return iceberg.Change{}, err
		}
		return req.Create(Bucket, c.tableName(), read)
	}
	t, err := c.theTable()
	if err != nil {
		return iceberg.Change{}, err
	}
	return t.Change(req, read)
}

func (c call) commit(change wire.IcebergChange) error {
	_, err := write(c, wire.ActionIcebergCommit, wire.IcebergCommit{Tables: []wire.IcebergChange{change}})
	return c.tableError(err)
}

func (c call) tableError(err error) error {
	switch {
	case fault.IsCode(err, fault.TableExists):
		return alreadyExists("Table", dotted(c.namespace)+"."+c.table)
	case fault.IsCode(err, fault.TableNotFound):
		return c.noSuchTable(err)
	}
	return writeError(err)
}

// commitFiles reads the manifests of one commit.
type commitFiles struct {
	call
	oldest time.Time // of the uploads
}

// read returns a manifest or manifest list: a file of Tarn, or an upload of the user.
func (c *commitFiles) read(url string) ([]byte, error) {
	table, rest, isInTable := naming.SplitIcebergURL(url)
	key := naming.IcebergRoot + table + "/" + rest
	switch {
	case !isInTable:
		return nil, fault.Errorf(fault.BadInput, "%.500s: the file is outside the table's location", url)
	case iceberg.IsUpload(key):
		return s3.Patiently(c.Context(), func() ([]byte, error) { return c.readUpload(url, key) })
	case !strings.HasSuffix(key, ".avro"):
		return nil, fault.Errorf(fault.BadInput, "%.500s: the file is not a manifest", url)
	}

	o, err := c.openIceberg(c.Context(), table, key)
	if fault.IsCode(err, fault.VersionNotFound) {
		return nil, &catalogError{
			http.StatusConflict, exceptions[http.StatusConflict],
			fmt.Sprintf("%.500s has expired; load the table again", url),
		}
	}
	if err != nil {
		return nil, err
	}
	return o.BytesAt(c.Context(), 0, int(o.Size))
}

func (c *commitFiles) readUpload(url, key string) ([]byte, error) {
	r, err := c.lake.OpenObject(rpc.For(c.Context(), c.user), Bucket, wire.ObjectVersion{Key: key})
	if err == nil {
		defer r.Close()
	}
	switch {
	case fault.IsCode(err, fault.TableNotFound), err == nil && r.Refusal != "":
		return nil, fault.Errorf(fault.BadInput, "%.500s: the file does not exist", url)
	case err != nil:
		return nil, err
	case r.Object.Size > icebergfile.MaxManifestBytes:
		return nil, fault.Errorf(fault.BadInput, "%.500s: a manifest may have at most %d MiB",
			url, icebergfile.MaxManifestBytes>>20)
	}
	if c.oldest.IsZero() || r.Object.Modified.Before(c.oldest) {
		c.oldest = r.Object.Modified
	}
	file := make([]byte, r.Object.Size)
	_, err = io.ReadFull(io.NewSectionReader(r, 0, r.Object.Size), file)
	return file, err
}
