// One session of pgJDBC. README describes the requests.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.sql.*;
import java.util.*;
import org.postgresql.PGConnection;
import org.postgresql.largeobject.LargeObject;
import org.postgresql.largeobject.LargeObjectManager;

class Session {
    static Connection connection;
    static ResultSet cursor;
    static boolean repeatable;
    static final Deque<Savepoint> savepoints = new ArrayDeque<>();

    static ResultSet execute(String[] fields, int sqlAt, int fetchSize, int maxRows) throws SQLException {
        PreparedStatement statement = connection.prepareStatement(fields[sqlAt]);
        statement.setFetchSize(fetchSize);
        statement.setMaxRows(maxRows);
        for (int i = 1; sqlAt + i < fields.length; i++) {
            String value = fields[sqlAt + i];
            statement.setObject(i, value.matches("\\d+") ? (Object) Integer.valueOf(value) : value);
        }
        if (statement.execute())
            return statement.getResultSet();
        statement.close();
        return null;
    }

    static List<String> fetch(ResultSet result, int most) throws SQLException {
        List<String> rows = new ArrayList<>();
        while (rows.size() < most && result.next()) {
            StringJoiner row = new StringJoiner(",");
            for (int i = 1; i <= result.getMetaData().getColumnCount(); i++)
                row.add(Objects.toString(result.getString(i), ""));
            rows.add(row.toString());
        }
        return rows;
    }

    static List<String> fetchAndClose(ResultSet result) throws SQLException {
        if (result == null)
            return List.of();
        try (Statement statement = result.getStatement()) {
            return fetch(result, Integer.MAX_VALUE);
        }
    }

    static void endSavepoint(boolean keep) throws SQLException {
        if (keep)
            connection.releaseSavepoint(savepoints.pop());
        else
            connection.rollback(savepoints.pop());
    }

    // The connection gets its defaults back, as it does from a transaction manager.
    static void endTransaction(boolean keep) throws SQLException {
        if (keep)
            connection.commit();
        else
            connection.rollback();
        connection.setAutoCommit(true);
        connection.setReadOnly(false);
        if (repeatable)
            connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
    }

    static List<String> serve(String[] fields) throws SQLException {
        switch (fields[0]) {
        case "connect":
            if (connection != null)
                connection.close();
            savepoints.clear();
            String url = "jdbc:postgresql://127.0.0.1:" + fields[1] + "/app?sslmode=disable&ApplicationName=" + fields[4];
            connection = DriverManager.getConnection(url, fields[2], fields[3]);
            return List.of();
        case "begin":
            repeatable = fields[1].equals("repeatable_read");
            if (repeatable)
                connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
            connection.setReadOnly(fields[2].equals("read_only"));
            connection.setAutoCommit(false);
            return List.of();
        case "savepoint":
            savepoints.push(connection.setSavepoint());
            return List.of();
        case "commit":
        case "rollback":
            if (savepoints.isEmpty())
                endTransaction(fields[0].equals("commit"));
            else
                endSavepoint(fields[0].equals("commit"));
            return List.of();
        case "all":
            return fetchAndClose(execute(fields, 1, 0, 0));
        case "first":
            return fetchAndClose(execute(fields, 1, 0, 1));
        case "open":
            cursor = execute(fields, 2, Integer.parseInt(fields[1]), 0);
            return fetch(cursor, Integer.parseInt(fields[1]));
        case "rest":
            return fetchAndClose(cursor);
        case "blob":
            LargeObjectManager objects = connection.unwrap(PGConnection.class).getLargeObjectAPI();
            try (LargeObject object = objects.open(Long.parseLong(fields[1]), LargeObjectManager.READ)) {
                return List.of(new String(object.read(100)));
            }
        default:
            throw new IllegalArgumentException(fields[0]);
        }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            StringJoiner answer = new StringJoiner("\t");
            try {
                List<String> rows = serve(line.split("\t"));
                answer.add("ok");
                rows.forEach(answer::add);
            } catch (SQLException e) {
                answer.add("error").add(Objects.toString(e.getSQLState(), "none")).add(e.getMessage().replaceAll("\\s+", " "));
            }
            System.out.println(answer);
        }
    }
}
