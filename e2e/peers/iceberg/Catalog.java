import jakarta.servlet.http.*;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.*;
import org.apache.iceberg.rest.responses.*;
import org.eclipse.jetty.ee10.servlet.*;
import org.eclipse.jetty.server.Server;

/**
 * Iceberg's own REST server over SQLite. The arguments are the port and KEY=VALUE properties of a
 * JdbcCatalog. With vend=true it hands out its S3 properties with each table, and with
 * credential=ID:SECRET it requires an OAuth2 token of that client.
 */
public class Catalog {
  public static void main(String[] args) throws Exception {
    var properties = new HashMap<String, String>();
    for (var pair : List.of(args).subList(1, args.length)) properties.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
    var vended = new HashMap<>(properties);
    vended.keySet().removeIf(key -> !"true".equals(properties.get("vend")) || !key.matches("s3\\..*|client\\.region"));

    var hadoop = new Configuration();
    hadoop.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem"); // without .crc files
    var catalog = new JdbcCatalog();
    catalog.setConf(hadoop);
    catalog.initialize("peer", properties);

    var handler = new ServletContextHandler();
    handler.setDefaultRequestCharacterEncoding("UTF-8");
    handler.addServlet(new ServletHolder(new Authenticating(new Vending(catalog, vended), properties.getOrDefault("credential", ""))), "/*");
    var server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])));
    server.setHandler(handler);
    server.start();
    server.join();
  }

  static class Vending extends RESTCatalogAdapter {
    private final Map<String, String> vended;

    Vending(JdbcCatalog catalog, Map<String, String> vended) {
      super(catalog);
      this.vended = vended;
    }

    @Override
    protected <T extends RESTResponse> T execute(HTTPRequest request, Class<T> type, Consumer<ErrorResponse> errors, Consumer<Map<String, String>> headers) {
      T response = super.execute(request, type, errors, headers);
      // As the specification has it, the answer to a commit carries no configuration.
      boolean commit = request.method() == HTTPRequest.HTTPMethod.POST && request.path().contains("/tables/");
      if (commit || !(response instanceof LoadTableResponse table)) return response;
      return type.cast(LoadTableResponse.builder().withTableMetadata(table.tableMetadata()).addAllConfig(vended).build());
    }
  }

  static class Authenticating extends RESTCatalogServlet {
    private final String credential;
    private final Set<String> tokens = ConcurrentHashMap.newKeySet(); // a restart revokes them

    Authenticating(RESTCatalogAdapter adapter, String credential) {
      super(adapter);
      this.credential = credential;
    }

    @Override
    protected void service(HttpServletRequest request, HttpServletResponse response) throws IOException, jakarta.servlet.ServletException {
      var authorization = Objects.toString(request.getHeader("Authorization"), "");
      if (credential.isEmpty() || tokens.contains(authorization)) {
        super.service(request, response);
      } else if (!request.getRequestURI().equals("/v1/oauth/tokens")) {
        answer(response, 401, "{\"error\": {\"code\": 401, \"type\": \"NotAuthorizedException\", \"message\": \"no valid token\"}}");
      } else if (credential.equals(request.getParameter("client_id") + ":" + request.getParameter("client_secret"))
          || authorization.equals("Basic " + Base64.getEncoder().encodeToString(credential.getBytes(StandardCharsets.UTF_8)))) {
        var token = UUID.randomUUID();
        tokens.add("Bearer " + token);
        answer(response, 200, "{\"access_token\": \"" + token + "\", \"token_type\": \"bearer\", \"expires_in\": 3600}");
      } else {
        answer(response, 401, "{\"error\": \"invalid_client\", \"error_description\": \"wrong client id or secret\"}");
      }
    }

    private static void answer(HttpServletResponse response, int status, String json) throws IOException {
      response.setStatus(status);
      response.setContentType("application/json");
      response.getWriter().write(json);
    }
  }
}
