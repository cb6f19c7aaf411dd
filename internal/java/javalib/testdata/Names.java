import java.text.SimpleDateFormat;
import java.util.*;

/** Prints names.txt: java -Dfile.encoding=UTF-8 testdata/Names.java > names.txt */
public class Names {
  static String names(Locale locale) {
    List<String> all = new ArrayList<>();
    for (String pattern : new String[] {"EEE", "EEEE"}) {
      for (int day = 0; day < 7; day++) all.add(format(pattern, locale, 0, 1 + day, 0)); // 2023 begins on a Sunday
    }
    for (String pattern : new String[] {"MMM", "MMMM", "MMM'|'d"}) {
      for (int month = 0; month < 12; month++) all.add(format(pattern, locale, month, 1, 0).replace("|1", ""));
    }
    all.add(format("a", locale, 0, 1, 1));
    all.add(format("a", locale, 0, 1, 13));
    return format("yyyy", locale, 0, 1, 0).equals("2023") ? String.join("|", all) : "-";
  }

  static String format(String pattern, Locale locale, int month, int day, int hour) {
    return new SimpleDateFormat(pattern, locale).format(new GregorianCalendar(2023, month, day, hour, 0).getTime());
  }

  public static void main(String[] args) {
    Map<String, String> lines = new TreeMap<>();
    for (Locale locale : Locale.getAvailableLocales()) {
      if (locale.getLanguage().isEmpty()) continue;
      String general = names(new Locale(locale.getLanguage()));
      String regional = names(new Locale(locale.getLanguage(), locale.getCountry()));
      lines.put(locale.getLanguage(), general);
      if (!regional.equals(general)) lines.put(locale.getLanguage() + "_" + locale.getCountry(), regional);
    }
    System.out.println("# Written by testdata/Names.java with Java " + Runtime.version().feature() + ", whose names are those of the Unicode CLDR (Unicode License).");
    System.out.println("# \"-\" is a locale with other digits or another calendar.");
    lines.forEach((name, names) -> System.out.println(name + "=" + names));
  }
}
