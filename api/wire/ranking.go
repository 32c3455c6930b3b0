package wire

import "github.com/tarnlake/tarn/api/fault"

// RankingRule says where bm25 may be called.
const RankingRule = "bm25 works only in a SELECT, on a VARCHAR column of a whole table in its FROM clause, " +
	"and with a search text that is a constant or a single-row subquery"

// RefuseRanking returns the error for a call that breaks RankingRule.
func RefuseRanking() *fault.Error {
	return fault.Errorf(fault.InvalidArgument, "%s", RankingRule).
		WithHint("search in a subquery, and use its result: (SELECT id, bm25(body, 'words') AS score FROM t)")
}
