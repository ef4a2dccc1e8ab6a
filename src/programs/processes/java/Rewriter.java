// Puts `Switches.point()` before each `synchronized` and each call into `java.util.concurrent`, while a class is loaded.
package retrial;

import static org.objectweb.asm.Opcodes.*;

import java.lang.instrument.ClassFileTransformer;
import java.security.ProtectionDomain;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Label;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Type;

public final class Rewriter implements ClassFileTransformer {
    private static final String SWITCHES = "retrial/Switches";
    /** The place of the major version in a class file. */
    private static final int VERSION = 6;

    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> earlier, ProtectionDomain domain, byte[] bytes) {
        if (!findsSwitches(loader) || SWITCHES.equals(name)) {
            return null;
        }
        try {
            var reader = new ClassReader(bytes);
            // Older classes have no stack map frames.
            return reader.readShort(VERSION) < V1_6 ? null : rewrite(reader);
        } catch (RuntimeException failure) {
            System.err.println("retrial switches no threads in " + name + ": " + failure);
            return null;
        }
    }

    /** False for the JDK's own loaders. */
    private static boolean findsSwitches(ClassLoader loader) {
        return loader != null && (loader == ClassLoader.getSystemClassLoader() || findsSwitches(loader.getParent()));
    }

    private static byte[] rewrite(ClassReader reader) {
        var writer = new ClassWriter(reader, 0);
        reader.accept(new ClassVisitor(ASM9, writer) {
            @Override
            public MethodVisitor visitMethod(int access, String name, String type, String generic, String[] thrown) {
                if ((access & (ACC_SYNCHRONIZED | ACC_NATIVE)) != ACC_SYNCHRONIZED) {
                    return new Points(super.visitMethod(access, name, type, generic, thrown));
                }
                var method = new Points(super.visitMethod(access & ~ACC_SYNCHRONIZED, name, type, generic, thrown));
                return new AsBlock(method, reader.getClassName(), (access & ACC_STATIC) != 0);
            }
        }, 0);
        return writer.toByteArray();
    }

    /** Adds the points to a method. */
    private static final class Points extends MethodVisitor {
        Points(MethodVisitor next) {
            super(ASM9, next);
        }

        @Override
        public void visitInsn(int opcode) {
            if (opcode == MONITORENTER) {
                point();
            }
            super.visitInsn(opcode);
        }

        @Override
        public void visitMethodInsn(int opcode, String owner, String name, String type, boolean isInterface) {
            if (owner.startsWith("java/util/concurrent/") && (opcode == INVOKEVIRTUAL || opcode == INVOKEINTERFACE)) {
                point();
            }
            super.visitMethodInsn(opcode, owner, name, type, isInterface);
        }

        private void point() {
            super.visitMethodInsn(INVOKESTATIC, SWITCHES, "point", "()V", false);
        }
    }

    /** Turns a synchronized method into a synchronized block. The method would have its lock before any point. */
    private static final class AsBlock extends MethodVisitor {
        private final String owner;
        private final boolean isStatic;
        private final Label start = new Label();

        AsBlock(MethodVisitor next, String owner, boolean isStatic) {
            super(ASM9, next);
            this.owner = owner;
            this.isStatic = isStatic;
        }

        @Override
        public void visitCode() {
            super.visitCode();
            onMonitor(MONITORENTER);
            super.visitLabel(start);
        }

        @Override
        public void visitInsn(int opcode) {
            if (opcode >= IRETURN && opcode <= RETURN) {
                onMonitor(MONITOREXIT);
            }
            super.visitInsn(opcode);
        }

        /** Adds the handler that gives the lock back after an exception. It comes after the method's own handlers. */
        @Override
        public void visitMaxs(int stack, int locals) {
            var handler = new Label();
            super.visitTryCatchBlock(start, handler, handler, null);
            super.visitLabel(handler);
            super.visitFrame(F_FULL, isStatic ? 0 : 1, new Object[] {owner}, 1, new Object[] {"java/lang/Throwable"});
            onMonitor(MONITOREXIT);
            super.visitInsn(ATHROW);
            super.visitMaxs(Math.max(stack, 1) + 1, locals);
        }

        private void onMonitor(int opcode) {
            if (isStatic) {
                super.visitLdcInsn(Type.getObjectType(owner));
            } else {
                super.visitVarInsn(ALOAD, 0);
            }
            super.visitInsn(opcode);
        }
    }
}
