package purge

import "encoding/json"

// isInJSON searches the names and strings of catalog objects in their stored form. Invalid JSON counts as a match.
func (f *finder) isInJSON(text []byte) bool {
	if len(text) == 0 {
		return false
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return true
	}
	return f.isInField(jsonField{}, value)
}

func (f *finder) isInField(field jsonField, value any) bool {
	if field == savedReceipt {
		return false
	}
	switch value := value.(type) {
	case string:
		if field.hasUserText() {
			return f.values.occursInUserText(value)
		}
		return f.values.occursIn([]byte(value), punctuation, f.Names)
	case []any:
		for _, element := range value {
			if f.isInField(field, element) {
				return true
			}
		}
	case map[string]any:
		for name, member := range value {
			isInName := f.values.occursIn([]byte(name), punctuation, f.Names)
			if isInName || f.isInField(jsonField{parent: field.name, name: name}, member) {
				return true
			}
		}
	}
	return false
}

// jsonField has the last two names on the path to a JSON value.
type jsonField struct{ parent, name string }

// savedReceipt has the text that Tarn has generated for a receipt in a backup. Acknowledgments are repeated beside it.
var savedReceipt = jsonField{parent: "value", name: "purge_receipt"}

// auditEntries is the field under which an inspection searches the audit entries that are not yet in their table.
const auditEntries = "audit_entries"

// hasUserText reports whether each number in a field was written by a user. Other strings are full of ids, counts and
// times, so purges.Erasure.Exemptions excludes their numbers.
func (f jsonField) hasUserText() bool {
	switch f.parent {
	case "attributes":
		return true
	case "lit": // an expr.Value, as in a policy, mask, check constraint or webhook
		return f.name == "text"
	case "runs", auditEntries: // a task's run has a statement id, and an audited query has no literals
		return false
	}
	switch f.name {
	case "query", "statement", "sql", "comment", "doc", "reason":
		return true
	}
	return false
}
