package objdef

import (
	"net/url"

	"github.com/tarnlake/tarn/api/expr"
)

// Webhook is the definition of a webhook. Its JSON is part of the disk and vault formats.
type Webhook struct {
	Name   string     `json:"name"`
	URL    string     `json:"url"`
	Where  *expr.Expr `json:"where,omitempty"` // with field ids as the names of columns, like a Policy
	User   string     `json:"user,omitempty"`
	Secret string     `json:"secret"`

	// Stopped is why its condition could not follow a change of a column, or "". It then sends nothing.
	Stopped string `json:"stopped,omitempty"`

	IsSuspended bool `json:"is_suspended,omitempty"` // it was restored; see ActionResumeRestored
}

// OriginOf returns the scheme and host of a URL, because its other parts may be a secret.
func OriginOf(target string) string {
	u, err := url.Parse(target)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}
