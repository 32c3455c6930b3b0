package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on webhooks.
var (
	ActionCreateWebhook = declare[CreateWebhook, WebhookSecret]("tarn.webhook.create", credential.Admin, once,
		"send the changes of a table to a URL")
	ActionDropWebhook = declare[WebhookName, None]("tarn.webhook.drop", credential.Admin, once, "drop a webhook")
	ActionSkipWebhook = declare[WebhookName, None]("tarn.webhook.skip", credential.Admin, once,
		"discard the undelivered changes of a webhook")
	ActionWebhooks = declare[None, WebhookList]("tarn.webhook.list", credential.Admin, retry,
		"list the webhooks with their lag and errors")
)

// WebhookName identifies a webhook.
type WebhookName struct {
	Table string `json:"table"`
	Name  string `json:"name"`
}

// CreateWebhook creates a webhook for the future changes of a table with a change feed.
type CreateWebhook struct {
	WebhookName
	URL    string `json:"url"`
	Where  string `json:"where,omitempty"`  // an SQL condition on the feed's columns; "": all changes
	User   string `json:"user,omitempty"`   // whose grants, policies and masks apply; "": admin
	Secret string `json:"secret,omitempty"` // "whsec_" and a key in base64; "": the node generates it
}

// WebhookSecret is the key that signs a webhook's requests, in the form of Standard Webhooks.
type WebhookSecret struct {
	Secret string `json:"secret"`
}

// WebhookList has all webhooks, sorted by table and name.
type WebhookList struct {
	Webhooks []WebhookInfo `json:"webhooks"`
}

// WebhookInfo describes a webhook and its progress.
type WebhookInfo struct {
	WebhookName
	URL      string    `json:"url"` // see OriginOf
	Where    string    `json:"where,omitempty"`
	User     string    `json:"user"`
	State    string    `json:"state"`              // such as WebhookActive
	Lag      int64     `json:"lag"`                // changes that were not delivered yet, whether they match or not
	Failures int64     `json:"failures,omitempty"` // consecutive
	Error    string    `json:"error,omitempty"`
	Updated  time.Time `json:"updated"` // the last progress or failure
}

// States of a webhook.
const (
	WebhookActive   = "active"
	WebhookRetrying = "retrying"
	WebhookStopped  = "stopped" // its next changes have expired (see ActionSkipWebhook), or see Webhook.Stopped

	WebhookSuspended = "suspended"
)
