package statement

import (
	"regexp"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

func (n *Node) aggregateError() error {
	return fault.Errorf(fault.InvalidArgument, "aggregate functions are not allowed in %s",
		syntax.First(n.Source.SQL).Verb()).
		WithHint("use a subquery: (SELECT max(price) FROM orders)")
}

// Parts of an error message that come from a generated query.
var (
	// excerpt matches a quoted line of SQL with the carets below it.
	excerpt = regexp.MustCompile(`\n+[^\n]*\n *\^+`)

	// hiddenName matches a hidden column or relation, as an element of a list of candidates.
	hiddenName = regexp.MustCompile(`(, | or )?"([^"\n]*\.)?(` + regexp.QuoteMeta(sql.HiddenPrefix) + `[^"\n]*|` +
		transport.TargetTable + `|` + sql.ReturnedRows + `)"`)

	// danglingIntro matches the start of a list that has lost its first or all elements.
	danglingIntro = regexp.MustCompile(`(?m)(: ), |\s*(Candidate \w+:|[;,]? ?[Dd]id you mean:?) *\??$`)
)

// withoutGenerated removes generated SQL and hidden names from the error of a generated query. err may be nil.
func (n *Node) withoutGenerated(err error) error {
	if err == nil {
		return nil
	}
	e := fault.FromError(err)
	if e.Code != fault.InvalidArgument && e.Code != fault.Unsupported && e.Code != fault.ColumnNotFound &&
		e.Code != fault.TableNotFound {
		return err
	}

	message := excerpt.ReplaceAllString(e.Message, "")
	if (hiddenName.MatchString(message) || strings.Contains(message, sql.HiddenPrefix)) &&
		strings.Contains(message, "GROUP BY") {
		return n.aggregateError() // the hidden column is the only one outside the aggregate
	}
	return fault.Errorf(e.Code, "%s", withoutHidden(message)).WithHint("%s", withoutHidden(e.Hint)).WithState(e.State)
}

func withoutHidden(text string) string {
	if !hiddenName.MatchString(text) {
		return text
	}
	return danglingIntro.ReplaceAllString(hiddenName.ReplaceAllString(text, ""), "$1")
}
