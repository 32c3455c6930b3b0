package shell

import "strings"

// statementWords are the keywords that start a statement.
var statementWords = strings.Fields(`ALTER BEGIN COMMENT COMMIT CREATE DESCRIBE DROP EXPLAIN FROM INSERT OPTIMIZE ` +
	`PIVOT RESTORE ROLLBACK SELECT SHOW SUMMARIZE UNDROP VALUES WITH`)

// clauseWords are the SQL keywords that occur inside a statement. Completion never treats them as table aliases.
var clauseWords = strings.Fields(`
	ADD ALL ALTER AND ANTI ANY AS ASC ASOF BETWEEN BY CASE COLUMN CROSS DESC DISTINCT DROP ELSE END EXCEPT EXCLUDE
	EXISTS FALSE FILTER FIRST FROM FULL GROUP HAVING IF ILIKE IN INNER INTERSECT INTERVAL INTO IS JOIN LAST LATERAL LEFT
	LIKE LIMIT NATURAL NOT NULL NULLS OF OFFSET ON OR ORDER OUTER OVER PARTITION QUALIFY RENAME REPLACE RIGHT ROWS
	SCHEMA SELECT SEMI SET TABLE THEN TIMESTAMP TO TRUE TYPE UNION UNNEST USING VALUES VERSION VIEW WHEN WHERE WINDOW
	WITH`)

// keywords returns words as candidates, in the same letter case as start.
func keywords(words []string, start string) (all []candidate) {
	for _, w := range words {
		if start != "" && start == strings.ToLower(start) {
			w = strings.ToLower(w)
		}
		all = append(all, candidate{text: w, kind: "keywords"})
	}
	return all
}
