package s3

import (
	"encoding/xml"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

func parseRule(text string) (wire.LifecycleRule, error) {
	var r lifecycleRule
	if err := xml.Unmarshal([]byte(text), &r); err != nil {
		return wire.LifecycleRule{}, err
	}
	return r.parse()
}

func TestLifecycleRules(t *testing.T) {
	none := map[string]string{}
	for text, want := range map[string]wire.LifecycleRule{
		"<ID>a</ID><Prefix>logs/</Prefix><Expiration><Days>3</Days></Expiration>": {
			ID:              "a",
			Prefix:          "logs/",
			Tags:            none,
			ExpireDays:      3,
			HasLegacyPrefix: true,
		},
		"<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>" +
			"<Expiration><Date>2030-01-01T00:00:00.000Z</Date></Expiration>": {
			Tags: map[string]string{"k": "v"}, ExpireDate: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		},
		"<Filter><And><Prefix>p</Prefix><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan>" +
			"<ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>" +
			"<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays>" +
			"<NewerNoncurrentVersions>5</NewerNoncurrentVersions></NoncurrentVersionExpiration>": {
			Prefix:          "p",
			Tags:            none,
			LargerThan:      new(int64(0)),
			SmallerThan:     new(int64(9)),
			NoncurrentDays:  2,
			NewerNoncurrent: 5,
		},
		"<Filter/><Transition><Days>30</Days><StorageClass>STANDARD_IA</StorageClass></Transition>" +
			"<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>" +
			"<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>" +
			"</AbortIncompleteMultipartUpload>": {
			Tags:                none,
			Transitions:         []wire.Transition{{Days: 30, StorageClass: "STANDARD_IA"}},
			ExpireDeleteMarkers: true,
			AbortUploadDays:     1,
		},
	} {
		written, _ := xml.Marshal(ruleOf(want))
		for _, text := range []string{"<Rule><Status>Enabled</Status>" + text + "</Rule>", string(written)} {
			if got, err := parseRule(text); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
			}
		}
	}
}

// A rule must never expire more than its author has selected.
func TestRefusedLifecycleRules(t *testing.T) {
	for text, want := range map[string]string{
		"<Filter><Suffix>.log</Suffix></Filter>":                                 "element Suffix",
		"<Filter><And><Suffix>.log</Suffix></And></Filter>":                      "element Suffix",
		"<Prefix>a</Prefix><Filter><Prefix>b</Prefix></Filter>":                  "several conditions",
		"<Filter><Prefix>a</Prefix><And><Prefix>b</Prefix></And></Filter>":       "several conditions",
		"<Transition><Date>2030-01-01T00:00:00Z</Date></Transition>":             "element Date",
		"<Expiration><Days>1</Days></Expiration>":                                "needs a Filter",
		"<Filter/><Expiration><Days>0</Days></Expiration>":                       "positive",
		"<Filter/><Transition><StorageClass>GLACIER</StorageClass></Transition>": "needs Days",

		"<Filter/><Expiration><Days>1</Days><Date>2030-01-01T00:00:00Z</Date></Expiration>": "either Days or a Date",

		"<NoncurrentVersionTransition/>": "element NoncurrentVersionTransition",
	} {
		_, err := parseRule("<Rule><Status>Enabled</Status>" + text + "</Rule>")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", text, err, want)
		}
	}
}
