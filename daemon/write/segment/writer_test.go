package segment

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/format/codec"
)

// TestProfiles expects that the catalog and the writer accept the same profiles.
func TestProfiles(t *testing.T) {
	if !slices.Equal(tablerules.Profiles, codec.Profiles) {
		t.Errorf("the catalog knows %v; want %v", tablerules.Profiles, codec.Profiles)
	}
}
