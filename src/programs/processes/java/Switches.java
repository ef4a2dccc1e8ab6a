// A Java agent with which the seed switches threads where a program asks nothing of the system.
package retrial;

import java.io.DataInputStream;
import java.io.FileInputStream;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.Random;

public final class Switches {
    /** A busy machine leaves a thread without a processor so long. A long pause outlasts many short ones of others. */
    private static final int[] PAUSES_MS = {1, 1, 1, 2, 4, 32};

    private static double probability;
    private static Random random;

    /** The argument is the probability of a switch at each point. */
    public static void premain(String argument, Instrumentation instrumentation) throws Exception {
        probability = Double.parseDouble(argument);
        // In a trial this file has the numbers of the seed.
        try (var seed = new DataInputStream(new FileInputStream("/dev/urandom"))) {
            random = new Random(seed.readLong());
        }
        // The rewriter has a loader of its own, because the program may have another release of ASM.
        URL jar = Switches.class.getProtectionDomain().getCodeSource().getLocation();
        URL[] jars = {jar, new URL(jar, "asm.jar")};
        var loader = new URLClassLoader(jars, ClassLoader.getPlatformClassLoader());
        Object rewriter = loader.loadClass("retrial.Rewriter").getConstructor().newInstance();
        instrumentation.addTransformer((ClassFileTransformer) rewriter);
    }

    /** Rewritten code calls this. A pause uses no lock and no permit of the thread, so it only changes the order. */
    public static void point() {
        if (random.nextDouble() < probability) {
            try {
                Thread.sleep(PAUSES_MS[random.nextInt(PAUSES_MS.length)]);
            } catch (InterruptedException interrupt) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
