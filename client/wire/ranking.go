package wire

import "github.com/tarnlake/tarn/fault"

// RankingRule says where a ranking function may be called; see expr.IsRanking.
const RankingRule = "bm25 and approximate distances such as approx_cosine_distance work only in a query over one table " +
	"with ORDER BY and a LIMIT of at most 10000, without joins or groups"

// RefuseRanking returns the error for a call that breaks RankingRule.
func RefuseRanking() *fault.Error {
	return fault.Errorf(fault.InvalidArgument, "%s", RankingRule).
		WithHint("join, group or filter the result of a subquery: (SELECT id, bm25(body, 'words') AS score FROM t ORDER BY score DESC LIMIT 100)")
}
