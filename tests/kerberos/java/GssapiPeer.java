import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.security.PrivilegedExceptionAction;
import java.util.Base64;
import java.util.Map;
import javax.security.auth.Subject;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.LoginContext;
import javax.security.sasl.AuthorizeCallback;
import javax.security.sasl.Sasl;
import javax.security.sasl.SaslClient;
import javax.security.sasl.SaslServer;

/**
 * One side of the JDK's GSSAPI exchange, made as ZooKeeper makes it. Tokens are lines in Base64
 * on standard input and output. The last line is "done" with the authorization id of the client.
 *
 * Usage: GssapiPeer client SERVICE HOST MUTUAL [AUTHORIZATION_ID] | GssapiPeer server SERVICE HOST
 */
public class GssapiPeer {
    static final BufferedReader in = new BufferedReader(new InputStreamReader(System.in));

    static byte[] read() throws Exception {
        return Base64.getDecoder().decode(in.readLine());
    }

    static void write(byte[] token) {
        System.out.println(token == null ? "" : Base64.getEncoder().encodeToString(token));
    }

    static void client(Subject subject, String[] args) throws Exception {
        String service = args[1], host = args[2], mutual = args[3];
        String name = args.length > 4 ? args[4] : subject.getPrincipals().iterator().next().getName();
        Map<String, String> properties = Map.of(Sasl.SERVER_AUTH, mutual);
        SaslClient client =
            Sasl.createSaslClient(new String[] {"GSSAPI"}, name, service, host, properties, null);
        write(client.evaluateChallenge(new byte[0]));
        while (!client.isComplete()) {
            write(client.evaluateChallenge(read()));
        }
        System.out.println("done " + name);
    }

    static void server(String service, String host) throws Exception {
        SaslServer server = Sasl.createSaslServer("GSSAPI", service, host, null, callbacks -> {
            for (Callback callback : callbacks) {
                ((AuthorizeCallback) callback).setAuthorized(true);
            }
        });
        while (!server.isComplete()) {
            write(server.evaluateResponse(read()));
        }
        System.out.println("done " + server.getAuthorizationID());
    }

    public static void main(String[] args) throws Exception {
        LoginContext login = new LoginContext("Peer");
        login.login();
        Subject.doAs(login.getSubject(), (PrivilegedExceptionAction<Void>) () -> {
            if (args[0].equals("client")) {
                client(login.getSubject(), args);
            } else {
                server(args[1], args[2]);
            }
            return null;
        });
    }
}
