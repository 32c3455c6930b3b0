// Runs the steps of drivers_test.go with pgJDBC: java -Duser.timezone=GMT+02:00 -cp postgresql.jar EveryType.java URL

import java.math.BigDecimal;
import java.sql.*;
import java.time.*;
import java.util.*;
import java.util.stream.*;
import org.postgresql.util.*;

public class EveryType {
    static Connection connection;

    public static void main(String[] args) throws Exception {
        connection = DriverManager.getConnection(args[0] + "&prepareThreshold=3"); // then it changes to the binary format
        Object[][] columns = {
            {"bo", true, false, false},
            {"i1", (short) 1, (short) -128, (short) 127},
            {"i2", (short) 2, Short.MIN_VALUE, Short.MAX_VALUE},
            {"i4", 4, Integer.MIN_VALUE, Integer.MAX_VALUE},
            {"i8", 9007199254740993L, Long.MIN_VALUE, Long.MAX_VALUE},
            {"u8", new BigDecimal(8), BigDecimal.ZERO, new BigDecimal("18446744073709551615")},
            {"f4", 1.5f, Float.NEGATIVE_INFINITY, Float.MAX_VALUE},
            {"f8", 0.1, Double.MIN_VALUE, Double.NaN},
            {"n", new BigDecimal("19.9900000000"), new BigDecimal("-1e-10"), new BigDecimal("9".repeat(28) + "." + "9".repeat(10))},
            {"s", "it's \\ $1 \u00e9", "", "{?}\n"},
            {"b", new byte[] {0, -1, 0x10, '\\'}, new byte[0], "\\x41".getBytes()},
            {"d", java.sql.Date.valueOf("2024-02-29"), LocalDate.of(-43, 3, 15), LocalDate.MAX},
            {"t", LocalTime.of(7, 8, 9, 500_000_000), LocalTime.MIN, Time.valueOf("23:59:59")},
            {"ts", Timestamp.valueOf("2024-07-01 00:30:00.123"), LocalDateTime.MIN, LocalDateTime.of(9999, 12, 31, 23, 59, 59, 999_999_000)},
            {"tz", new Timestamp(1719786600123L), OffsetDateTime.parse("1969-12-31T23:59:59.999999Z"), OffsetDateTime.MAX},
            {"iv", new PGInterval(0, 0, 2, 3, 4, 5.5), new PGInterval(-1, -2, 0, 0, 0, 0), new PGInterval(0, 0, 0, 100, 0, 0)},
            {"u", UUID.fromString("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"), new UUID(0, 0), new UUID(-1, -1)},
            {"j", json("{\"a\": [1, \"x\"]}"), json("[]"), json("null")},
            {"li", new Long[] {1L, null}, new Long[0], new Long[] {Long.MAX_VALUE}},
            {"ls", new String[] {"a,\"b\"", "NULL"}, new String[0], new String[] {"", "\\"}},
        };
        List<String> pairs = Stream.of(columns).map(c -> c[0] + " = ?").toList();

        connection.setAutoCommit(false);
        try (PreparedStatement insert = connection.prepareStatement("INSERT INTO jdbc VALUES (?" + ", ?".repeat(columns.length) + ")")) {
            for (int id = 1; id <= 4; id++) {
                bind(insert, Stream.concat(Stream.of(id), row(columns, id).stream()).toList()).addBatch();
            }
            insert.executeBatch();
        }
        connection.setAutoCommit(true);

        for (int round = 0; round < 8; round++) {
            int id = round % 4 + 1;
            ResultSet got = bind(connection.prepareStatement("SELECT * FROM jdbc WHERE id = ?"), List.of(id)).executeQuery();
            got.next();
            List<Object> want = row(columns, id);
            for (int i = 0; i < columns.length; i++) {
                Object value = read(got, i + 2, want.get(i));
                require(Objects.deepEquals(value, want.get(i)), columns[i][0] + " of row " + id + " is " + value + "; want " + want.get(i));
            }
            got.getStatement().close();
        }
        for (Object[] column : columns) {
            ResultSet got = bind(connection.prepareStatement("SELECT id FROM jdbc WHERE " + column[0] + " = ?"), List.of(column[1])).executeQuery();
            require(got.next() && got.getInt(1) == 1 && !got.next(), "row 1 is not found by " + column[0]);
        }

        change("UPDATE jdbc SET " + String.join(", ", pairs) + " WHERE id = ?", row(columns, 1), 4);
        change("UPDATE jdbc SET " + String.join(", ", pairs) + " WHERE id = ?", row(columns, 4), 1);
        for (int id = 2; id <= 3; id++) {
            change("DELETE FROM jdbc WHERE " + String.join(" AND ", pairs) + " AND id = ?", row(columns, id), id);
        }
        change("DELETE FROM jdbc WHERE bo IS NULL AND id = ?", List.of(), 1);
    }

    static PGobject json(String text) throws SQLException {
        PGobject value = new PGobject();
        value.setType("json");
        value.setValue(text);
        return value;
    }

    static List<Object> row(Object[][] columns, int id) {
        return Stream.of(columns).map(c -> id < c.length ? c[id] : null).toList();
    }

    static PreparedStatement bind(PreparedStatement statement, List<?> values) throws SQLException {
        for (int i = 0; i < values.size(); i++) {
            statement.setObject(i + 1, values.get(i));
        }
        return statement;
    }

    static Object read(ResultSet rows, int i, Object like) throws SQLException {
        if (like instanceof Object[]) {
            return rows.getArray(i).getArray();
        }
        return like == null || like instanceof byte[] || like instanceof PGobject ? rows.getObject(i) : rows.getObject(i, like.getClass());
    }

    static void change(String text, List<Object> values, int id) throws SQLException {
        int count = bind(connection.prepareStatement(text), Stream.concat(values.stream(), Stream.of(id)).toList()).executeUpdate();
        require(count == 1, text + " has changed " + count + " rows for id " + id);
    }

    static void require(boolean condition, String message) {
        if (!condition) {
            throw new AssertionError(message);
        }
    }
}
