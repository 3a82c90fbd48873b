import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** A Kerberos realm, with the KDC that {@code scripts/lib/setup.sh} unpacks. */
final class Realm {
    private static final String NAME = "ZAB.TEST";
    private static final Path HOME = Path.of(System.getProperty("kerberos.home"));

    private final Run run;
    final String configuration;

    Realm(Run run) throws Exception {
        this.run = run;
        int port = run.freePort();
        Path libraries;
        try (var folders = Files.list(HOME.resolve("usr/lib"))) {
            libraries = folders.filter(it -> Files.exists(it.resolve("krb5"))).findAny().orElseThrow();
        }
        configuration = run.write("krb5.conf", """
            [libdefaults]
            default_realm = %1$s
            dns_lookup_kdc = false
            dns_lookup_realm = false
            udp_preference_limit = 1
            [realms]
            %1$s = {
              kdc = 127.0.0.1:%2$d
            }
            """.formatted(NAME, port));
        run.environment.put("KRB5_CONFIG", configuration);
        run.environment.put("LD_LIBRARY_PATH", libraries.toString());
        run.environment.put("KRB5_KDC_PROFILE", run.write("kdc.conf", """
            [kdcdefaults]
            kdc_listen = ""
            kdc_tcp_listen = 127.0.0.1:%d
            [realms]
            %s = {
              database_name = %3$s/principal
              key_stash_file = %3$s/stash
            }
            [dbmodules]
            db_module_dir = %4$s/krb5/plugins/kdb
            [logging]
            kdc = STDERR
            """.formatted(port, NAME, run.dir, libraries)));
        run.output(List.of(program("kdb5_util"), "create", "-s", "-P", "master", "-r", NAME));
        run.start("kdc", List.of(program("krb5kdc"), "-n"));
        run.await("the KDC", () -> {
            new Socket("127.0.0.1", port).close();
            return true;
        });
    }

    /** Makes a principal, and returns a JAAS file in which this section logs in as it. */
    String login(String section, String principal) throws Exception {
        String keytab = section + ".keytab";
        run.output(List.of(program("kadmin.local"), "-r", NAME, "addprinc", "-randkey", principal));
        run.output(List.of(program("kadmin.local"), "-r", NAME, "ktadd", "-k", keytab, principal));
        return run.write(section + ".jaas", """
            %s {
              com.sun.security.auth.module.Krb5LoginModule required
              useKeyTab=true storeKey=true useTicketCache=false keyTab="%s" principal="%s@%s";
            };
            """.formatted(section, run.dir.resolve(keytab), principal, NAME));
    }

    private static String program(String name) {
        return HOME.resolve("usr/sbin").resolve(name).toString();
    }
}
