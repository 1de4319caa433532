import java.math.BigDecimal;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Random;

/** Store a random price in a NUMERIC column with JDBC, and read it back. */
public class WithJdbc {
    public static void main(String[] arguments) throws SQLException {
        var random = new Random();
        var price = BigDecimal.valueOf(100 * random.nextInt(10, 100) + random.nextInt(1, 100), 2);
        System.out.println("sent " + price);

        try (var db = DriverManager.getConnection(System.getenv("JDBC_URL"))) {
            var insert = db.prepareStatement("INSERT INTO orders (price) VALUES (?) RETURNING id");
            insert.setBigDecimal(1, price);
            var inserted = insert.executeQuery();
            inserted.next();

            var select = db.prepareStatement("SELECT price FROM orders WHERE id = ?");
            select.setInt(1, inserted.getInt("id"));
            var row = select.executeQuery();
            row.next();
            System.out.println("got " + row.getBigDecimal("price"));
        }
    }
}
