package shop;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.MetadataUtils;
import java.io.File;
import java.io.IOException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Connects to Baton with TLS and an API key. */
final class Channels {
  private static final Pattern ENDPOINT = Pattern.compile("(https?)://([^/,]+:\\d+)/?");

  private Channels() {}

  /**
   * Returns a channel that all threads can share.
   *
   * @param endpoint the URL of a node or a load balancer
   * @param caFile the path of the cluster's CA file, or empty to trust the JVM's certificate authorities
   * @param key an API key, or empty for an unsecured cluster
   */
  static ManagedChannel connect(String endpoint, String caFile, String key) throws IOException {
    Matcher address = ENDPOINT.matcher(endpoint);
    if (!address.matches()) {
      throw new IllegalArgumentException(
          "the endpoint \"" + endpoint + "\" is invalid: expected one URL, such as https://localhost:7400");
    }
    boolean usesTls = address.group(1).equals("https");
    ChannelCredentials credentials = usesTls ? tls(caFile) : InsecureChannelCredentials.create();
    ManagedChannelBuilder<?> builder = Grpc.newChannelBuilder(address.group(2), credentials);
    if (!key.isEmpty()) {
      if (!usesTls) {
        throw new IllegalArgumentException("an API key requires transport security: use an https:// endpoint");
      }
      Metadata headers = new Metadata();
      headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + key);
      builder.intercept(MetadataUtils.newAttachHeadersInterceptor(headers));
    }
    return builder.build();
  }

  private static ChannelCredentials tls(String caFile) throws IOException {
    TlsChannelCredentials.Builder tls = TlsChannelCredentials.newBuilder();
    if (!caFile.isEmpty()) {
      tls.trustManager(new File(caFile));
    }
    return tls.build();
  }
}
