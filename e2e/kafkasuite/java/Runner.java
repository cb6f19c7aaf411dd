package sluice.suite;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.apache.kafka.common.test.api.ClusterTemplate;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.common.test.api.ClusterTests;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Lists and runs cluster tests, which are named CLASS#METHOD.
 *
 * <p>Given classes as arguments, it prints their tests. Otherwise it runs the test on each line of its input and
 * answers with one line: "pass", "skip REASON" or "fail REASON". All else goes to standard error.
 */
public final class Runner {
    private Runner() {
    }

    public static void main(String[] classes) throws IOException, ClassNotFoundException {
        PrintStream answers = System.out;
        System.setOut(System.err);
        for (String name : classes) {
            list(load(name), answers);
        }
        if (classes.length == 0) {
            BufferedReader tests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String test = tests.readLine(); test != null; test = tests.readLine()) {
                Cluster.needsDedicatedControllers = false;
                String result = run(test);
                if (Cluster.needsDedicatedControllers) {
                    result = run(test);
                }
                answers.println(result.replaceAll("\\s+", " "));
            }
        }
        // Tests leave threads behind, and after a timeout also nodes.
        ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().halt(0);
    }

    private static Class<?> load(String name) throws ClassNotFoundException {
        return Class.forName(name, false, Runner.class.getClassLoader());
    }

    private static void list(Class<?> type, PrintStream out) {
        clusterTests(type).forEach(method -> out.println(type.getName() + "#" + method.getName()));
        for (Class<?> variant : type.getDeclaredClasses()) { // the same tests with other broker configs
            if (type.isAssignableFrom(variant)) {
                list(variant, out);
            }
        }
    }

    /** A class of Streams starts a cluster for all its tests. Elsewhere, each test asks for one. */
    private static Stream<Method> clusterTests(Class<?> type) {
        if (type.getName().startsWith("org.apache.kafka.streams.")) {
            return AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN).stream();
        }
        return Arrays.stream(type.getDeclaredMethods())
            .filter(method -> Stream.of(ClusterTest.class, ClusterTests.class, ClusterTemplate.class).anyMatch(method::isAnnotationPresent));
    }

    private static String run(String test) throws ClassNotFoundException {
        String[] name = test.split("#");
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request()
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", "150s");
        Class<?> type = load(name[0]);
        clusterTests(type)
            .filter(method -> method.getName().equals(name[1]))
            .forEach(method -> request.selectors(DiscoverySelectors.selectMethod(type, method)));
        Result result = new Result();
        LauncherFactory.create().execute(request.build(), result);
        return result.toString();
    }

    /** The outcome of a method, which may run on several clusters. */
    private static final class Result implements TestExecutionListener {
        private final List<String> failures = new ArrayList<>();
        private String skipped = "it asks for no cluster";
        private boolean passed;

        @Override
        public void executionStarted(TestIdentifier test) {
            if (test.isTest()) {
                System.err.println("=== " + test.getDisplayName());
            }
        }

        @Override
        public void executionSkipped(TestIdentifier test, String reason) {
            skipped = reason;
        }

        @Override
        public void executionFinished(TestIdentifier test, TestExecutionResult result) {
            Throwable error = result.getThrowable().orElse(null);
            if (error == null) {
                passed |= test.isTest();
            } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
                skipped = error.toString();
            } else {
                error.printStackTrace();
                failures.add(test.getDisplayName() + ": " + summary(error));
            }
        }

        private static String summary(Throwable error) {
            Throwable root = error;
            while (root.getCause() != null) {
                root = root.getCause();
            }
            String place = Arrays.stream(error.getStackTrace())
                .filter(frame -> frame.getFileName() != null && frame.getFileName().endsWith("Test.java"))
                .map(frame -> frame.getFileName() + ":" + frame.getLineNumber() + ": ")
                .findFirst().orElse("");
            return place + error + (root == error ? "" : ", caused by " + root);
        }

        @Override
        public String toString() {
            if (!failures.isEmpty()) {
                return "fail " + failures.get(0);
            }
            return passed ? "pass" : "skip " + skipped;
        }
    }
}
