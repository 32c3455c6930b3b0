package postgres

import (
	"context"
	"strings"
)

// dumpWarnings returns, for pg_dump, a warning about each object that a dump omits in whole or in part. The login must
// send them, because pg_dump prints later warnings only with --verbose.
func (s *session) dumpWarnings(ctx context.Context) (warnings []string, _ error) {
	if s.settings.get("application_name") != "pg_dump" {
		return nil, nil
	}
	result, err := s.node.SQL(ctx, "SELECT dump_warning FROM system.objects WHERE dump_warning <> '' ORDER BY 1")
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			warnings = append(warnings, strings.Clone(batch.Column(0).ValueStr(i)))
		}
	}
	return warnings, nil
}
