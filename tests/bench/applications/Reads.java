// JDBC for applications.pl: transactions that only read, without setReadOnly(), for BENCH_SECONDS.
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;

public class Reads {
    public static void main(String[] args) throws Exception {
        var env = System.getenv();
        String url = "jdbc:postgresql://" + env.get("PGHOST") + ":" + env.get("PGPORT") + "/" + env.get("PGDATABASE");
        try (Connection connection = DriverManager.getConnection(url, env.get("PGUSER"), env.get("PGPASSWORD"));
             PreparedStatement one = connection.prepareStatement("SELECT title FROM quiet WHERE id = ?");
             PreparedStatement all = connection.prepareStatement("SELECT count(*) FROM quiet")) {
            connection.setAutoCommit(false);
            long end = System.nanoTime() + (long) (1e9 * Double.parseDouble(env.get("BENCH_SECONDS")));
            for (int i = 0; System.nanoTime() < end; i++) {
                one.setInt(1, 1 + i % 20);
                one.executeQuery().close();
                all.executeQuery().close();
                connection.commit();
                Thread.sleep(5);
            }
        }
    }
}
