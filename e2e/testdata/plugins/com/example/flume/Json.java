package com.example.flume;

import com.google.gson.Gson;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.TypeAdapter;
import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;

final class Json {
  // Unlike JsonParser, the adapter is strict.
  private static final TypeAdapter<JsonElement> ADAPTER = new Gson().getAdapter(JsonElement.class);

  private Json() {}

  /** Returns null unless body is a JSON object. */
  static JsonObject parse(byte[] body) {
    try {
      JsonReader reader = new JsonReader(new StringReader(new String(body, StandardCharsets.UTF_8)));
      JsonElement value = ADAPTER.read(reader);
      return value.isJsonObject() && reader.peek() == JsonToken.END_DOCUMENT ? value.getAsJsonObject() : null;
    } catch (IOException e) {
      return null;
    }
  }
}
