package sequences

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// CheckColumn rejects a column that cannot be the serial or identity column that it is declared as.
func CheckColumn(f schema.Field) error {
	isIdentity := f.Default.Identity != ""
	switch {
	case (isIdentity || f.Default.Options != nil) && schema.SequenceBits(f.Type) == 0:
		return invalidSequence("the type of identity column %q must be SMALLINT, INTEGER or BIGINT", f.Name)
	case isIdentity && f.Nullable:
		return fault.Errorf(fault.InvalidArgument, "identity column %q must be NOT NULL", f.Name).
			WithState(fault.NotInPrerequisiteState)
	}
	return nil
}

// AlterDefault applies the changes of a default or an identity to a column.
func AlterDefault(f *schema.Field, c wire.AlterColumn) error {
	refuse := func(reason string) *fault.Error {
		return fault.Errorf(fault.InvalidArgument, "column %q %s", f.Name, reason).
			WithState(fault.NotInPrerequisiteState)
	}
	isIdentity := f.Default.Identity != ""
	switch {
	case c.Default != nil && isIdentity:
		return refuse("is an identity column").WithHint("ALTER TABLE … ALTER COLUMN … DROP IDENTITY")
	case c.Default != nil && c.Default.Identity != "" && f.HasDefault():
		return refuse("already has a default").WithHint("ALTER TABLE … ALTER COLUMN … DROP DEFAULT")
	case c.Default != nil:
		f.Default = *c.Default
	case c.Identity == nil, !isIdentity && c.Identity.IfExists:
	case !isIdentity:
		return refuse("is not an identity column")
	case c.Identity.Generated == "":
		f.Default = schema.Default{}
	default:
		f.Default.Identity = c.Identity.Generated
	}
	return nil
}
