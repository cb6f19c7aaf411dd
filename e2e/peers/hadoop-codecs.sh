# Hadoop's readers of compressed files; there is no server. Hadoop has no LZO codec, and its
# zstd codec needs a native library that Maven Central lacks: aircompressor has both.

get() {
  need hdfs
  jars "$here/hadoop-codecs/pom.xml" "$home/jars"
}

run() { fail "hadoop-codecs has no server"; }
