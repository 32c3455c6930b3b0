package rpc

import (
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc/internal/testhook"
)

func init() {
	testhook.PlainFloats = plainFloats
	testhook.LimitBlocks = func(c any, bytes int64) { c.(*Client).maxBlock = bytes }
	testhook.KeepIdleCall = func(c any) any {
		if idle := c.(*Client).idle.Load(); idle != nil && idle.expiry.Reset(time.Hour) {
			return idle
		}
		return nil
	}
}
