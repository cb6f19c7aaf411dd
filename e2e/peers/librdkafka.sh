# shellcheck shell=bash disable=SC2154
# librdkafka 2.15.1 with those of its own tests that concern security. There is no server:
# e2e runs source/tests/test-runner. The source is the copy in Confluent's JavaScript client.

get() (
  cd "$home" || exit
  tar xzf "$(npm pack --silent @confluentinc/kafka-javascript@1.10.1)" package/deps/librdkafka
  rm -rf source ./*.tgz && mv package/deps/librdkafka source && rm -r package
  # For OIDC. The library itself comes with curl.
  apt-get -qq download libcurl4-openssl-dev && dpkg-deb -x libcurl4-openssl-dev*.deb curl && rm ./*.deb
  ln -sf "$(cc -print-file-name=libcurl.so.4)" curl/libcurl.so
  cd source || exit
  CPPFLAGS=-I$(echo "$home"/curl/usr/include/*-linux-*) LDFLAGS=-L$home/curl bash configure --no-download --disable-optimization \
    --disable-debug-symbols --disable-gssapi --disable-zstd --disable-lz4-ext --enable-ssl --enable-curl >../configure.out
  make -s -C src librdkafka.so librdkafka.a
  make -s -C src-cpp librdkafka++.so librdkafka++.a
  cd tests || exit
  objects=(test rusage testcpp tinycthread tinycthread_extra rdlist sockem sockem_ctrl {0064,0081,0097,0109,0115,0119,0126,0135,0142}-*.c*)
  objects=("${objects[@]%.c*}")
  objects=("${objects[@]/%/.o}")
  make -s "${objects[@]}"
  # The runner's table names every test; those that are not compiled are never selected.
  c++ -no-pie -o test-runner "${objects[@]}" -L../src -L../src-cpp -lrdkafka++ -lrdkafka -lssl -lcrypto -lm \
    "-Wl,-rpath,$home/source/src:$home/source/src-cpp" -Wl,--unresolved-symbols=ignore-in-object-files
)

run() { fail "librdkafka has no server"; }
