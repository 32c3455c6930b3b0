/** Trino's real server. Maven Central has all of it but the class with the main method. */
public class TrinoServer {
    public static void main(String[] args) {
        new io.trino.server.Server().start(args[0]);
    }
}
