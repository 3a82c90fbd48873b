import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.Security;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLSocket;
import org.apache.zookeeper.common.QuorumX509Util;
import org.apache.zookeeper.common.SSLContextAndOptions;
import org.apache.zookeeper.common.ZKConfig;

/**
 * The TLS of Java's servers among themselves, without the servers. Reads commands from standard input,
 * with tabs between their fields:
 *
 * load NAME OPTION=VALUE... (makes a context with these options of `ssl.quorum.`)
 * connect NAME VERSION PORT
 * accept NAME VERSION (prints `port N` first)
 *
 * The last two run in the background, send a byte and expect one. Each command ends with the line `ok`,
 * or `error` and the reason.
 */
public class TlsPeer {
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    static final int TIMEOUT_MS = 60_000;

    static SSLContextAndOptions load(String[] fields) throws Exception {
        ZKConfig config = new ZKConfig();
        for (int i = 2; i < fields.length; i++) {
            String[] option = fields[i].split("=", 2);
            config.setProperty("zookeeper.ssl.quorum." + option[0], option[1]);
        }
        try (QuorumX509Util util = new QuorumX509Util()) {
            return util.createSSLContextAndOptions(config);
        }
    }

    static Object exchange(SSLSocket socket, String version) throws IOException {
        try (socket) {
            socket.setEnabledProtocols(new String[] {version});
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(TIMEOUT_MS);
            socket.startHandshake();
            socket.getOutputStream().write('j');
            if (socket.getInputStream().read() < 0) {
                throw new IOException("closed");
            }
            return null;
        }
    }

    static void report(Callable<Object> command) {
        try {
            command.call();
            System.out.println("ok");
        } catch (Exception e) {
            System.out.println("error " + e.toString().replace('\n', ' '));
        }
    }

    public static void main(String[] args) throws Exception {
        Map<String, SSLContextAndOptions> contexts = new HashMap<>();
        ExecutorService threads = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = line.split("\t");
            SSLContextAndOptions context = contexts.get(fields[1]);
            if (fields[0].equals("load")) {
                // ZooKeeper sets this for the whole JVM, and never unsets it.
                Security.setProperty("ocsp.enable", "false");
                report(() -> contexts.put(fields[1], load(fields)));
            } else if (fields[0].equals("connect")) {
                SSLSocket socket = context.createSSLSocket();
                socket.connect(new InetSocketAddress(LOOPBACK, Integer.parseInt(fields[3])));
                threads.execute(() -> report(() -> exchange(socket, fields[2])));
            } else {
                SSLServerSocket listener = context.createSSLServerSocket();
                listener.bind(new InetSocketAddress(LOOPBACK, 0));
                System.out.println("port " + listener.getLocalPort());
                threads.execute(() -> report(() -> {
                    try (listener) {
                        return exchange((SSLSocket) listener.accept(), fields[2]);
                    }
                }));
            }
        }
        System.exit(0);
    }
}
