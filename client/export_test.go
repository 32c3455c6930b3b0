package client

import "time"

// LimitBlocks sets the limit for the size of a decoded block.
func (c *Client) LimitBlocks(bytes int64) { c.maxBlock = bytes }

// KeepIdleCall returns the identity of the idle DoExchange call, or nil, and keeps the call from expiring.
func (c *Client) KeepIdleCall() any {
	if idle := c.idle.Load(); idle != nil && idle.expiry.Reset(time.Hour) {
		return idle
	}
	return nil
}
