package load

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// Tables reads and changes table definitions. *rpc.Client implements it, and so does a node for COPY.
type Tables interface {
	Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error)
	CreateTable(context.Context, wire.CreateTable) (wire.TableInfo, error)
	AlterTable(context.Context, wire.AlterTable) (wire.TableInfo, error)
	DropTableIf(context.Context, wire.DropTable) error
	NextValues(context.Context, wire.NextValues) ([]int64, error)
}

// Prepared reads files for a caller that commits their rows itself. The files are independent: each has its own CSV
// dialect, and its own Options.MaxRejects.
type Prepared struct{ l *Loader }

// Prepare looks up, creates or evolves the table for Options.Files. onReject receives the rejected rows instead of a
// reject file.
func Prepare(ctx context.Context, tables Tables, opts Options, onReject func(source.Reject)) (Prepared, error) {
	l := &Loader{tables: tables, opts: opts, rejects: &rejectFile{instead: onReject}}
	if err := l.findOrCreateTable(ctx); err != nil {
		return Prepared{}, err
	}
	return Prepared{l}, l.evolveAll(ctx, opts.Files)
}

// Read opens a file, and returns its rows with the table's columns. The caller must close the source.
func (p Prepared) Read(ctx context.Context, path string) (*source.Source, iter.Seq2[arrow.RecordBatch, error], error) {
	src, err := p.l.open(ctx, path)
	return src, p.l.acceptable(src), err
}

// Evolved describes the schema changes that Prepare has made.
func (p Prepared) Evolved() []string { return p.l.result.Evolved }

// Undo drops the table if Prepare has created it, and it has not changed since.
func (p Prepared) Undo(ctx context.Context) error { return p.l.undoCreate(ctx) }

// Infer returns the schema of the table that Prepare would create.
func Infer(ctx context.Context, opts Options) (*schema.Schema, error) {
	fit, err := inferSchema(ctx, opts.Files, opts.Roots, opts.inferOptions(), nil)
	if err != nil {
		return nil, err
	}
	return fit.schema(), nil
}
