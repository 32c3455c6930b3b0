package sql

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) createTask(x *syntax.CreateTask) *objdef.CreateTask {
	t := &objdef.CreateTask{Replace: x.Replace, IfNotExists: x.IfNotExists}
	t.Name = d.taskName(x.Name)
	t.Schedule = x.Schedule
	t.Owner = x.Owner.Folded()
	t.After = convertAll(x.After, d.taskName)
	slices.Sort(t.After)
	t.After = slices.Compact(t.After)

	t.TimeZone = d.zone
	if x.TimeZone != nil {
		zone, err := zoneName(x.TimeZone.Text)
		d.failAt(x.TimeZone.Span, err)
		t.TimeZone = zone
	}

	t.Statement = d.bodyText(x.Statement)
	if t.Statement != "" {
		d.fail(checkTaskStatement(t.Statement))
	}
	return t
}

// checkTaskStatement parses the stored text of a task, as each of its runs will.
func checkTaskStatement(text string) error {
	switch s, err := ParseStatement(wire.Statement{SQL: text}); {
	case err != nil:
		return err
	case s.Change != nil && s.Change.AlterTask != nil && s.Change.AlterTask.Do == objdef.ExecuteTask:
		return unsupported("EXECUTE TASK in a task").WithHint("chain tasks with AFTER")
	case s.Change == nil || s.Change.Transaction != "" || s.Change.Returning != nil:
		return fault.Errorf(fault.InvalidArgument,
			"a task cannot run this %s: it needs a DML or DDL statement that returns no rows", s.Verb).
			WithHint(
				"to store a query result, use INSERT INTO t SELECT …; for several statements, chain tasks with AFTER",
			)
	}
	return nil
}

var taskActions = map[string]string{
	"EXECUTE": objdef.ExecuteTask,
	"SUSPEND": objdef.SuspendTask,
	"RESUME":  objdef.ResumeTask,
}

func (d *definitionLowerer) alterTask(x *syntax.ControlTask) *objdef.AlterTask {
	return &objdef.AlterTask{Do: taskActions[x.Action], Name: d.taskName(x.Name), IfExists: x.IfExists}
}

// FormatTask returns the SQL that creates a task with the same definition. owner is as in wire.Rules.
func FormatTask(t objdef.Task, owner string, isSuspended bool) string {
	name := FormatTableName(t.Name)
	text := "CREATE TASK " + name
	if t.After != nil {
		text += " AFTER " + join(t.After, FormatTableName)
	} else {
		text += " SCHEDULE " + expr.Str(t.Schedule).String()
	}
	text += " TIME ZONE " + expr.Str(cmp.Or(t.TimeZone, "UTC")).String()
	if owner != "" {
		text += " OWNER " + syntax.QuoteName(owner)
	}
	text += "\nAS " + syntax.First(t.Statement).String() + ";" // without a trailing comment
	if isSuspended {
		text += "\nALTER TASK " + name + " SUSPEND;"
	}
	return text
}
