package sql

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// createTask parses
//
//	[OR REPLACE] TASK [IF NOT EXISTS] name {SCHEDULE 'cron' | AFTER task, …}
//	    [TIME ZONE 'zone'] [OWNER role] AS statement
func (p ddlParser) createTask() *Change {
	t := &wire.CreateTask{}
	t.Replace, t.IfNotExists = p.onExisting("TASK")
	t.Name = p.objectName(TaskName)
	if p.accept("AFTER") {
		for more := true; more; more = p.accept(",") {
			t.After = append(t.After, p.objectName(TaskName))
		}
		slices.Sort(t.After)
		t.After = slices.Compact(t.After)
	} else {
		if !p.accept("SCHEDULE") {
			p.fail(fault.Errorf(fault.InvalidArgument, "a task needs SCHEDULE or AFTER, directly after its name").
				WithHint("CREATE TASK name SCHEDULE '@daily' AS statement"))
		}
		p.accept("=")
		t.Schedule = p.stringLiteral()
	}

	t.TimeZone = p.zone
	if p.accept("TIME", "ZONE") {
		zone, err := zoneName(p.stringLiteral())
		if err != nil {
			p.fail(err)
		}
		t.TimeZone = zone
	}
	if p.accept("OWNER") {
		t.Owner = rightsParser{p}.foldedName()
	}
	p.expect("AS")
	t.Statement = p.rest()
	if p.err == nil {
		p.checkTaskStatement(t.Statement)
	}
	return &Change{CreateTask: t}
}

func (p ddlParser) checkTaskStatement(text string) {
	if p.input.From(p.input.TaskBody()).TaskBody() > 0 {
		p.fail(unsupported("CREATE TASK in a task"))
		return
	}
	switch s, err := ParseStatement(wire.Statement{SQL: text}); {
	case err != nil:
		p.fail(err)
	case s.Change != nil && s.Change.AlterTask != nil && s.Change.AlterTask.Do == wire.ExecuteTask:
		p.fail(unsupported("EXECUTE TASK in a task").WithHint("chain tasks with AFTER"))
	case s.Change == nil || s.Change.Transaction != "" || s.Change.Returning != nil:
		p.fail(fault.Errorf(fault.InvalidArgument,
			"a task cannot run this %s: it needs a DML or DDL statement that returns no rows", s.Verb).
			WithHint(
				"to store a query result, use INSERT INTO t SELECT …; for several statements, chain tasks with AFTER",
			))
	}
}

// alterTask parses [IF EXISTS] name, and then SUSPEND or RESUME if do is "".
func (p ddlParser) alterTask(do string) *Change {
	a := &wire.AlterTask{Do: do, IfExists: p.accept("IF", "EXISTS")}
	a.Name = p.objectName(TaskName)
	switch {
	case do != "":
	case p.accept("SUSPEND"):
		a.Do = wire.SuspendTask
	case p.accept("RESUME"):
		a.Do = wire.ResumeTask
	default:
		p.refuseAction("ALTER TASK supports SUSPEND and RESUME; for other changes: CREATE OR REPLACE TASK")
	}
	p.finish()
	return &Change{AlterTask: a}
}

// FormatTask returns the SQL that creates a task with the same definition. owner is as in wire.Rules.
func FormatTask(t wire.Task, owner string, isSuspended bool) string {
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
