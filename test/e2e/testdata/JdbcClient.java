import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.sql.Timestamp;
import java.util.ArrayList;
import java.util.List;
import java.util.TimeZone;

/** Queries and loads tables with pgJDBC: java -cp postgresql.jar JdbcClient.java jdbc:postgresql://HOST:PORT/lake?user=ana */
public class JdbcClient {
	public static void main(String[] args) throws SQLException {
		TimeZone.setDefault(TimeZone.getTimeZone("Europe/Rome")); // the driver sends times with its offset
		try (Connection c = DriverManager.getConnection(args[0]); Statement s = c.createStatement()) {
			s.execute("CREATE SCHEMA shop");
			s.execute("CREATE TABLE shop.customers (id BIGINT NOT NULL, name TEXT)");
			s.execute("CREATE TABLE orders (id BIGINT NOT NULL, country TEXT, total DECIMAL(10,2), placed TIMESTAMP, paid BOOLEAN)");
			s.execute("CREATE VIEW italy AS SELECT id, total FROM orders WHERE country = 'IT'");
			insertBatch(c);
			prepared(c);
			fetchSize(c);
			metadata(c.getMetaData());
			editor(c);
			errors(c);
		}
	}

	/** Many rows in one batch. */
	static void insertBatch(Connection c) throws SQLException {
		try (PreparedStatement insert = c.prepareStatement("INSERT INTO orders VALUES (?, ?, ?, ?, ?)")) {
			for (int i = 0; i < 20; i++) {
				insert.setLong(1, i);
				insert.setString(2, i % 2 == 0 ? "IT" : null);
				insert.setBigDecimal(3, new BigDecimal(i + ".50"));
				insert.setTimestamp(4, Timestamp.valueOf("2024-05-06 07:08:09.5"));
				insert.setBoolean(5, i % 3 == 0);
				insert.addBatch();
			}
			int rows = 0;
			for (int n : insert.executeBatch()) {
				rows += n;
			}
			want("rows of the batch", 20, rows);
		}
	}

	/** The driver names the statement on the server at the fifth time, and then takes binary values. */
	static void prepared(Connection c) throws SQLException {
		try (PreparedStatement query = c.prepareStatement("SELECT o.*, t.name FROM orders o LEFT JOIN shop.customers t ON t.id = o.id WHERE o.id = ? AND country = ? AND placed = ?")) {
			for (int i = 0; i < 8; i++) {
				query.setLong(1, 4);
				query.setString(2, "IT");
				query.setTimestamp(3, Timestamp.valueOf("2024-05-06 07:08:09.5"));
				want("a prepared query", "[4, IT, 4.50, 2024-05-06 07:08:09.5, false, null]", rows(query.executeQuery()));
			}
		}
	}

	/** Rows that come in parts, which needs a transaction. */
	static void fetchSize(Connection c) throws SQLException {
		c.setAutoCommit(false);
		try (Statement s = c.createStatement()) {
			s.setFetchSize(100);
			ResultSet rows = s.executeQuery("SELECT a.id * 50 + b.id FROM orders a, orders b, orders d WHERE d.id < 3");
			int n = 0;
			while (rows.next()) {
				n++;
			}
			want("rows in parts", 1200, n);
		}
		c.commit();
		c.setAutoCommit(true);
	}

	static void metadata(DatabaseMetaData m) throws SQLException {
		want("product", "PostgreSQL", m.getDatabaseProductName());
		want("schemas", "[information_schema, null][pg_catalog, null][public, null][shop, null]", rows(m.getSchemas()));
		want("tables", "[public, orders, TABLE][shop, customers, TABLE][public, italy, VIEW]", columns(m.getTables(null, null, "%", new String[] {"TABLE", "VIEW"}), 2, 3, 4));
		want("columns", "[id, -5, int8, 19, 0, NO][country, 12, text, 2147483647, 0, YES][total, 2, numeric, 10, 2, YES][placed, 93, timestamp, 29, 6, YES][paid, -7, bool, 1, 0, YES]",
				columns(m.getColumns(null, "public", "orders", "%"), 4, 5, 6, 7, 9, 18));
		want("keys", "", rows(m.getPrimaryKeys(null, "public", "orders")) + rows(m.getImportedKeys(null, "public", "orders")) + rows(m.getExportedKeys(null, "public", "orders")));
		want("indexes", "", rows(m.getIndexInfo(null, "public", "orders", false, false)));
		want("types", true, columns(m.getTypeInfo(), 1).contains("[numeric]"));
		want("kinds of tables", true, columns(m.getTableTypes(), 1).contains("[VIEW]"));
		want("databases", "[lake]", rows(m.getCatalogs()));
		rows(m.getFunctions(null, null, "%"));
		rows(m.getProcedures(null, null, "%"));
		rows(m.getColumnPrivileges(null, "public", "orders", "%"));
		rows(m.getTablePrivileges(null, "public", "orders"));
		rows(m.getBestRowIdentifier(null, "public", "orders", 0, true));
		rows(m.getUDTs(null, null, "%", null));
		want("keywords", true, m.getSQLKeywords().length() > 0);
		want("length of names", 63, m.getMaxColumnNameLength());
	}

	/** What DBeaver sets for a connection, and reads of a result. */
	static void editor(Connection c) throws SQLException {
		c.setClientInfo("ApplicationName", "DBeaver - SQLEditor <Script-1.sql>");
		c.setReadOnly(true);
		c.setAutoCommit(false);
		want("schema", "public", c.getSchema());
		want("isolation", Connection.TRANSACTION_READ_COMMITTED, c.getTransactionIsolation());
		try (Statement s = c.createStatement()) {
			s.setQueryTimeout(30);
			s.setMaxRows(5);
			ResultSet rows = s.executeQuery("SELECT x.* FROM public.orders x ORDER BY 1");
			ResultSetMetaData m = rows.getMetaData();
			want("type of a result", "numeric(10,2)", m.getColumnTypeName(3) + "(" + m.getPrecision(3) + "," + m.getScale(3) + ")");
			want("table of a result", "", m.getTableName(3));
			want("the first rows", "[0][1][2][3][4]", columns(rows, 1));
			Savepoint here = c.setSavepoint();
			c.rollback(here);
		}
		c.rollback();
		c.setAutoCommit(true);
		c.setReadOnly(false);
	}

	static void errors(Connection c) throws SQLException {
		try (Statement s = c.createStatement()) {
			s.executeQuery("SELECT * FROM nosuch");
			throw new AssertionError("a missing table is no error");
		} catch (SQLException e) {
			want("code of a missing table", "42P01", e.getSQLState());
		}
		want("the connection", true, c.isValid(5));
	}

	static String rows(ResultSet r) throws SQLException {
		int[] all = new int[r.getMetaData().getColumnCount()];
		for (int i = 0; i < all.length; i++) {
			all[i] = i + 1;
		}
		return columns(r, all);
	}

	static String columns(ResultSet r, int... which) throws SQLException {
		StringBuilder text = new StringBuilder();
		while (r.next()) {
			List<Object> row = new ArrayList<>();
			for (int i : which) {
				row.add(r.getObject(i));
			}
			text.append(row);
		}
		return text.toString();
	}

	static void want(String what, Object want, Object got) {
		if (!want.equals(got)) {
			throw new AssertionError(what + ": got " + got + "; want " + want);
		}
	}
}
