package scan

import "github.com/tarnlake/tarn/daemon/query/exchange"

// Exchange is [exchange.Cluster].
//
//go:fix inline
type Exchange = exchange.Cluster

// ParseFragment is [exchange.ParseFragment].
//
//go:fix inline
func ParseFragment(request []byte) (*exchange.Fragment, error) {
	return exchange.ParseFragment(request)
}
