import java.io.*;
import java.nio.*;
import java.nio.charset.*;
import java.util.*;

/**
 * Prints what this JDK's character sets do, for java_test.go. The arguments name the
 * sets of several bytes per character; all single-byte supersets of ASCII are added.
 *
 * "charset NAME ALIAS..." begins a set, "d CODE RUNE" is a byte sequence that decodes,
 * "e RUNE CODE" a character that encodes, and "s CODE" is SAMPLE in a Unicode encoding.
 */
public class Dump {
    static final String SAMPLE = "a\u00e9\u4e2d\ud83d\ude00";
    static final PrintWriter out = new PrintWriter(new BufferedWriter(new OutputStreamWriter(System.out)));

    public static void main(String[] args) {
        for (Charset c : Charset.availableCharsets().values()) {
            if (!Arrays.asList(args).contains(c.name()) && !singleByte(c)) continue;
            out.println("charset " + c.name() + " " + String.join(" ", new TreeSet<>(c.aliases())));
            if (c.name().contains("UTF")) {
                out.println("s " + hex(SAMPLE.getBytes(c)));
                continue;
            }
            decode(c.newDecoder(), new byte[0]);
            CharsetEncoder e = c.newEncoder();
            int last = c.name().contains("HKSCS") ? 0x2ffff : 0xffff;
            for (int r = 0x80; r <= last; r++) {
                if (r <= 0xffff && !e.canEncode((char) r)) continue;
                byte[] b = new String(Character.toChars(r)).getBytes(c);
                if (b[0] != '?') out.println("e " + Integer.toHexString(r) + " " + hex(b));
            }
        }
        out.flush();
    }

    static boolean singleByte(Charset c) {
        if (!c.canEncode() || c.newEncoder().maxBytesPerChar() != 1) return false;
        for (int b = 0; b < 0x80; b++) {
            if (new String(new byte[] {(byte) b}, c).charAt(0) != b) return false;
        }
        return true;
    }

    /** Prints every character that begins with prefix. */
    static void decode(CharsetDecoder d, byte[] prefix) {
        CharBuffer text = CharBuffer.allocate(4);
        for (int next = prefix.length == 0 ? 0x80 : 0x30; next <= 0xff; next++) {
            // Of GB18030's four-byte codes only those below U+10000 come from a table.
            if (prefix.length == 2 && (prefix[0] & 0xff) > 0x84 && d.charset().name().equals("GB18030")) return;
            if (prefix.length == 3 && next > 0x39) return;
            byte[] b = Arrays.copyOf(prefix, prefix.length + 1);
            b[prefix.length] = (byte) next;
            ((Buffer) text).clear();
            if (d.reset().decode(ByteBuffer.wrap(b), text, false).isError()) continue;
            if (text.position() > 0) {
                out.println("d " + hex(b) + " " + Integer.toHexString(Character.codePointAt(text.array(), 0)));
            } else if (b.length < 4) {
                decode(d, b);
            }
        }
    }

    static String hex(byte[] b) {
        return new java.math.BigInteger(1, b).setBit(8 * b.length).toString(16).substring(1);
    }
}
