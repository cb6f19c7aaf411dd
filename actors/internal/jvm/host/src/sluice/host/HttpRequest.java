package sluice.host;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UnsupportedEncodingException;
import java.lang.reflect.Proxy;
import java.net.URLDecoder;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Enumeration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.servlet.ReadListener;
import javax.servlet.ServletInputStream;
import javax.servlet.http.Cookie;
import javax.servlet.http.HttpServletRequest;
import javax.servlet.http.HttpServletRequestWrapper;

/** A request that sluice has read, answering as Flume's Jetty does. Sessions, parts and dispatching are not supported. */
final class HttpRequest extends HttpServletRequestWrapper {
  /** Jetty's limit for a form. It also bounds the copying of a name's values. */
  private static final int PARAMETERS_MAX = 1000;
  private static final Pattern CHARSET = Pattern.compile(";\\s*charset\\s*=\\s*\"?([^\\s;\"]+)");
  private static final HttpServletRequest UNSUPPORTED = (HttpServletRequest) Proxy.newProxyInstance(
      HttpServletRequest.class.getClassLoader(), new Class<?>[] {HttpServletRequest.class}, (proxy, method, args) -> {
        throw new UnsupportedOperationException("sluice does not support HttpServletRequest." + method.getName());
      });

  /** The parts of the request line and of the addresses; java.go names them. */
  private final Map<String, String> parts;
  private final Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
  private final Map<String, Object> attributes = new HashMap<>();
  private final byte[] body;
  private final Body stream;
  private String encoding;
  private BufferedReader reader;
  private boolean bodyTaken;
  private Map<String, String[]> parameters;

  private static final class Body extends ServletInputStream {
    final ByteArrayInputStream in;

    Body(byte[] bytes) {
      in = new ByteArrayInputStream(bytes);
    }

    @Override public int read() { return in.read(); }
    @Override public int read(byte[] to, int offset, int length) { return in.read(to, offset, length); }
    @Override public int available() { return in.available(); }
    @Override public boolean isFinished() { return in.available() == 0; }
    @Override public boolean isReady() { return true; }
    @Override public void setReadListener(ReadListener listener) { throw new IllegalStateException("not asynchronous"); }
  }

  static HttpServletRequest read(Decoder in) {
    return new HttpRequest(in);
  }

  private HttpRequest(Decoder in) {
    super(UNSUPPORTED);
    parts = in.getMap();
    for (int n = in.getInt(); n > 0; n--) {
      headers.computeIfAbsent(in.getString(), name -> new ArrayList<>()).add(in.getString());
    }
    body = in.getBytes();
    stream = new Body(body);
    String type = String.valueOf(getContentType());
    Matcher charset = CHARSET.matcher(type);
    if (charset.find()) {
      encoding = charset.group(1);
      if (encoding.matches("(?i)utf-8|iso-8859-1")) { // Jetty's spelling, which handlers compare with
        boolean common = type.matches("(?i)(text/(html|plain|xml|json)|application/json);.*");
        encoding = common ? encoding.toUpperCase(Locale.ROOT) : encoding.toLowerCase(Locale.ROOT);
      }
    } else if (type.matches("(?i)(application|text)/json")) {
      encoding = "UTF-8";
    }
  }

  @Override public String getMethod() { return parts.get("method"); }
  @Override public String getProtocol() { return parts.get("protocol"); }
  @Override public String getScheme() { return parts.get("scheme"); }
  @Override public boolean isSecure() { return getScheme().equals("https"); }
  @Override public String getRequestURI() { return parts.get("uri"); }
  @Override public String getServletPath() { return parts.get("path"); }
  @Override public String getQueryString() { return parts.get("query"); }
  @Override public String getContextPath() { return ""; }
  @Override public String getPathInfo() { return null; }
  @Override public String getPathTranslated() { return null; }
  @Override public String getServerName() { return parts.get("serverHost"); }
  @Override public int getServerPort() { return Integer.parseInt(parts.get("serverPort")); }
  @Override public String getRemoteAddr() { return parts.get("remoteHost"); }
  @Override public String getRemoteHost() { return getRemoteAddr(); }
  @Override public int getRemotePort() { return Integer.parseInt(parts.get("remotePort")); }
  @Override public String getLocalAddr() { return parts.get("localHost"); }
  @Override public String getLocalName() { return getLocalAddr(); }
  @Override public int getLocalPort() { return Integer.parseInt(parts.get("localPort")); }
  @Override public String getAuthType() { return null; }
  @Override public String getRemoteUser() { return null; }
  @Override public java.security.Principal getUserPrincipal() { return null; }
  @Override public String getRequestedSessionId() { return null; }
  @Override public boolean isAsyncSupported() { return false; }
  @Override public boolean isAsyncStarted() { return false; }
  @Override public String toString() { return "Request(" + getMethod() + " " + getRequestURI() + ")"; }

  @Override
  public StringBuffer getRequestURL() {
    String port = getServerPort() == (isSecure() ? 443 : 80) ? "" : ":" + getServerPort();
    String host = getServerName().contains(":") ? "[" + getServerName() + "]" : getServerName();
    return new StringBuffer(getScheme() + "://" + host + port + getRequestURI());
  }

  @Override public Object getAttribute(String name) { return attributes.get(name); }
  @Override public Enumeration<String> getAttributeNames() { return Collections.enumeration(attributes.keySet()); }
  @Override public void setAttribute(String name, Object value) { attributes.put(name, value); }
  @Override public void removeAttribute(String name) { attributes.remove(name); }

  @Override public String getHeader(String name) { return headers.containsKey(name) ? headers.get(name).get(0) : null; }
  @Override public Enumeration<String> getHeaders(String name) { return Collections.enumeration(headers.getOrDefault(name, Collections.emptyList())); }
  @Override public Enumeration<String> getHeaderNames() { return Collections.enumeration(headers.keySet()); }
  @Override public int getIntHeader(String name) { return headers.containsKey(name) ? Integer.parseInt(getHeader(name)) : -1; }
  @Override public String getContentType() { return getHeader("Content-Type"); }
  @Override public int getContentLength() { return getIntHeader("Content-Length"); }
  @Override public long getContentLengthLong() { return getContentLength(); }
  @Override public String getCharacterEncoding() { return encoding; }
  @Override public void setCharacterEncoding(String name) { encoding = name; }
  @Override public Locale getLocale() { return getLocales().nextElement(); }

  @Override
  public long getDateHeader(String name) {
    return headers.containsKey(name) ? ZonedDateTime.parse(getHeader(name), DateTimeFormatter.RFC_1123_DATE_TIME).toInstant().toEpochMilli() : -1;
  }

  @Override
  public Enumeration<Locale> getLocales() {
    List<Locale> locales = new ArrayList<>();
    for (String accepted : Collections.list(getHeaders("Accept-Language"))) {
      for (String range : accepted.split(",")) {
        locales.add(Locale.forLanguageTag(range.replaceAll(";.*", "").trim()));
      }
    }
    return Collections.enumeration(locales.isEmpty() ? Collections.singletonList(Locale.getDefault()) : locales);
  }

  @Override
  public Cookie[] getCookies() {
    List<Cookie> cookies = new ArrayList<>();
    for (String pair : String.join(";", Collections.list(getHeaders("Cookie"))).split(";")) {
      int equals = pair.indexOf('=');
      try {
        cookies.add(new Cookie(pair.substring(0, Math.max(0, equals)).trim(), pair.substring(equals + 1).trim().replaceAll("^\"(.*)\"$", "$1")));
      } catch (IllegalArgumentException invalidName) {
        continue;
      }
    }
    return cookies.isEmpty() ? null : cookies.toArray(new Cookie[0]);
  }

  @Override
  public ServletInputStream getInputStream() {
    bodyTaken = true;
    return stream;
  }

  @Override
  public BufferedReader getReader() throws IOException {
    if (reader == null) {
      reader = new BufferedReader(new InputStreamReader(getInputStream(), encoding == null ? "ISO-8859-1" : encoding));
    }
    return reader;
  }

  @Override public String getParameter(String name) { return getParameterMap().containsKey(name) ? getParameterValues(name)[0] : null; }
  @Override public String[] getParameterValues(String name) { return getParameterMap().get(name); }
  @Override public Enumeration<String> getParameterNames() { return Collections.enumeration(getParameterMap().keySet()); }

  /** Includes a posted form, whose body is then used up, unless the handler has asked for the body first. */
  @Override
  public Map<String, String[]> getParameterMap() {
    if (parameters != null) {
      return parameters;
    }
    Map<String, String[]> found = new LinkedHashMap<>();
    try {
      addParameters(found, getQueryString() == null ? "" : getQueryString(), "UTF-8");
      if (!bodyTaken && getMethod().equals("POST") && String.valueOf(getContentType()).matches("(?i)application/x-www-form-urlencoded\\s*(;.*)?")) {
        String charset = encoding == null ? "UTF-8" : encoding;
        addParameters(found, new String(body, charset), charset);
        stream.in.skip(body.length);
      }
    } catch (UnsupportedEncodingException e) {
      throw new IllegalArgumentException("unknown charset " + encoding, e);
    }
    return parameters = Collections.unmodifiableMap(found);
  }

  private static void addParameters(Map<String, String[]> to, String form, String charset) throws UnsupportedEncodingException {
    String[] pairs = form.split("&", PARAMETERS_MAX + 1);
    if (pairs.length > PARAMETERS_MAX) {
      throw new IllegalArgumentException("a form or query has more than " + PARAMETERS_MAX + " parameters");
    }
    for (String pair : pairs) {
      if (!pair.isEmpty()) {
        String[] sides = pair.split("=", 2);
        String name = URLDecoder.decode(sides[0], charset);
        String[] values = to.getOrDefault(name, new String[0]);
        values = Arrays.copyOf(values, values.length + 1);
        values[values.length - 1] = sides.length == 2 ? URLDecoder.decode(sides[1], charset) : "";
        to.put(name, values);
      }
    }
  }
}
