package repair

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
	"golang.org/x/time/rate"
)

// Throttle blocks until limiter admits bytes, or ctx ends. Unlike rate.Limiter.WaitN, it accepts more than the burst,
// and does not fail before the deadline of ctx.
func Throttle(ctx context.Context, limiter *rate.Limiter, bytes int64) error {
	burst := int64(limiter.Burst())
	for ; bytes > 0; bytes -= burst {
		delay := limiter.ReserveN(time.Now(), int(min(bytes, burst))).Delay()
		if err := retry.Sleep(ctx, delay); err != nil {
			return err
		}
	}
	return ctx.Err()
}
