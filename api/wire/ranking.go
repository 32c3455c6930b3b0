package wire

import "github.com/tarnlake/tarn/api/fault"

// RankingRule says where a ranking function may be called; see expr.IsRanking.
const RankingRule = "bm25 and approximate distances such as approx_cosine_distance work only in a query over " +
	"one table " +
	"with ORDER BY and a LIMIT of at most 10000, without joins or groups, " +
	"and with a search text or one-dimensional vector that is a " +
	"constant or a single-row subquery"

// RefuseRanking returns the error for a call that breaks RankingRule.
func RefuseRanking() *fault.Error {
	return fault.Errorf(fault.InvalidArgument, "%s", RankingRule).
		WithHint("search in a subquery, and join, filter or rerank its result: " +
			"(SELECT id, … AS score FROM t ORDER BY score LIMIT 100)")
}
